// The class of a model and its constructor arguments, as a serializable value from which a rank constructs
// it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <tuple>
#include <type_traits>
#include <typeinfo>
#include <utility>

#include "core/codec/archive.h"
#include "troupe/train_model.h"

namespace troupe::train {
struct Settings;
}

namespace troupe::train::detail {

class Engine;

class Recipe {
 public:
  using MakeEngine = std::unique_ptr<Engine> (*)(Model& model, const Settings& settings);
  using Make = std::function<std::unique_ptr<Model>(std::uint64_t seed)>;
  // A class with its arguments' types, known by one name in all processes of the program.
  struct Kind {
    Kind(const char* name, Make (*read)(Reader&), MakeEngine make_engine);
    const char* name;
    Make (*read)(Reader& arguments);
    MakeEngine make_engine;
  };

  Recipe() = default;
  template <class M, class... A>
  static Recipe of(const A&... arguments);

  std::unique_ptr<Model> make(std::uint64_t seed) const { return make_(seed); }
  // Null unless the class is a TorchModel that the torch engine can train.
  MakeEngine engine_factory() const { return kind_->make_engine; }

  template <class Archive>
  void save(Archive& archive) const {
    archive(std::string(kind_->name));
    write_(archive.writer());
  }
  template <class Archive>
  void load(Archive& archive) {
    std::string name;
    archive(name);
    kind_ = &find(name);
    make_ = kind_->read(archive.reader());
  }

 private:
  static const Kind& find(const std::string& name);  // Throws InvalidArgument.

  const Kind* kind_ = nullptr;
  std::function<void(Writer&)> write_;
  Make make_;
};

template <class M, class... A>
struct KindOf {
  using Values = std::tuple<A...>;
  static Recipe::Make make_with(std::shared_ptr<const Values> values) {
    return [values = std::move(values)](std::uint64_t seed) {
      M::seed_construction(seed);
      return std::apply(
          [](const A&... each) -> std::unique_ptr<Model> { return std::make_unique<M>(each...); }, *values);
    };
  }
  static Recipe::Make read(Reader& from) {
    auto values = std::make_shared<Values>();
    decode(from, *values);
    return make_with(std::move(values));
  }
  static constexpr Recipe::MakeEngine engine_factory() {
    if constexpr (requires { requires M::template kSupportsTorchEngine<M>; })
      return &M::make_torch_engine;
    else
      return nullptr;
  }
  static inline const Recipe::Kind entry{typeid(KindOf).name(), &read, engine_factory()};
};

// A string literal is sent as a std::string.
template <class T>
using Travelling = std::conditional_t<std::is_convertible_v<T, const char*>, std::string, T>;

template <class M, class... A>
Recipe Recipe::of(const A&... arguments) {
  static_assert(std::is_base_of_v<Model, M>, "the model must derive from troupe::train::Model");
  using Known = KindOf<M, Travelling<std::decay_t<A>>...>;
  auto values = std::make_shared<const typename Known::Values>(arguments...);
  Recipe recipe;
  recipe.kind_ = &Known::entry;
  recipe.write_ = [values](Writer& to) { encode(to, *values); };
  recipe.make_ = Known::make_with(values);
  return recipe;
}

}  // namespace troupe::train::detail
