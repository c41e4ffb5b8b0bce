// Arguments and results have value semantics also between actors of one process.
#include <gtest/gtest.h>

#include <cereal/types/polymorphic.hpp>

#include "core/tensor/tensor_codec.h"
#include "tests/unit/actors/world.h"

namespace troupe::test {
namespace {

struct Layer {
  std::string name;
  Tensor weights;
};

// Has custom serialization.
class Model {
 public:
  template <class Archive>
  void serialize(Archive& archive) {
    archive(weights, shared);
  }
  Tensor weights;
  std::shared_ptr<int> shared;
};

class Store {
 public:
  Tensor give() { return kept_; }
  void take(Tensor tensor) { kept_ = std::move(tensor); }
  float first() { return kept_.span<float>()[0]; }
  Layer layer() { return {"one", kept_}; }
  std::vector<Tensor> many() { return {kept_, kept_}; }
  void keep(const Model& model) { model_ = model; }
  int shared() { return *model_.shared; }
  float weight() { return model_.weights.span<float>()[0]; }

 private:
  Tensor kept_ = Tensor::zeros(DType::f32, {4});
  Model model_;
};

}  // namespace
}  // namespace troupe::test

template <>
inline constexpr auto troupe::actor<troupe::test::Store> =
    troupe::describe<troupe::test::Store>("Store")
        .methods<&troupe::test::Store::give, &troupe::test::Store::take, &troupe::test::Store::first,
                 &troupe::test::Store::layer, &troupe::test::Store::many, &troupe::test::Store::keep,
                 &troupe::test::Store::shared, &troupe::test::Store::weight>();

namespace troupe::test {
namespace {

class LocalArgumentsTest : public ::testing::Test {
 protected:
  static World::Options options() {
    World::Options out;
    out.join = Join::local;
    return out;
  }
  void SetUp() override { store.call<&Store::first>().get(); }  // Resolves the actor's route.
  World world{options()};
  Caller<Store> store{world.driver(), world.spawn<Store>()};
};

TEST_F(LocalArgumentsTest, ChangingAResultDoesNotAffectTheActor) {
  Tensor mine = store.call<&Store::give>().get();
  mine.span<float>()[0] = 7;
  store.call<&Store::layer>().get().weights.span<float>()[0] = 7;
  for (Tensor& one : store.call<&Store::many>().get()) one.span<float>()[0] = 7;
  EXPECT_EQ(store.call<&Store::first>().get(), 0);
}

TEST_F(LocalArgumentsTest, ChangingAnArgumentDoesNotAffectTheActor) {
  Tensor mine = Tensor::zeros(DType::f32, {4});
  store.call<&Store::take>(mine).get();
  mine.span<float>()[0] = 7;
  EXPECT_EQ(store.call<&Store::first>().get(), 0);

  Model model;
  model.weights = mine;
  model.shared = std::make_shared<int>(1);
  store.call<&Store::keep>(model).get();
  *model.shared = 2;
  mine.span<float>()[0] = 8;
  EXPECT_EQ(store.call<&Store::shared>().get(), 1);
  EXPECT_EQ(store.call<&Store::weight>().get(), 7);
}

TEST_F(LocalArgumentsTest, UnsharedValuesAreMoved) {
  Tensor mine = Tensor::zeros(DType::f32, {4});
  const void* data = mine.data();
  store.call<&Store::take>(std::move(mine)).get();
  Tensor back = store.call<&Store::give>().get();  // The store keeps its own copy.
  EXPECT_NE(back.data(), data);
  detail::own(back);
  const void* before = back.data();
  detail::own(back);
  EXPECT_EQ(back.data(), before);
}

static_assert(detail::takes_one<std::string, std::string_view> && detail::takes_one<double, int>);
static_assert(!detail::takes_one<std::vector<int>, int>);
static_assert(!detail::takes_one<std::unique_ptr<int>, int*>);

}  // namespace
}  // namespace troupe::test
