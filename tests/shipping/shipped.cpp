// A program with a shared library of its own. Its first argument selects a command of kCommands. Without
// arguments that it knows, it is a model.
#include <arpa/nameser.h>
#include <troupe/serve.h>
#include <troupe/sweep.h>
#include <troupe/train.h>
#include <troupe/troupe.h>

#include <array>
#include <cstdlib>
#include <iostream>
#include <map>

int answer();

// ns_get16() needs a symbol version of libresolv, which is a part of the C library that Troupe does not use.
int answer_through_libresolv() {
  std::array<unsigned char, 2> bytes{0, static_cast<unsigned char>(answer())};
  return static_cast<int>(ns_get16(bytes.data()));
}

struct Reporter {
  std::string report() const {
    const char* path = std::getenv("LD_LIBRARY_PATH");
    return troupe::context().node_name() + ":" + std::to_string(answer_through_libresolv()) +
           (path != nullptr ? path : "");
  }
};
template <>
inline constexpr auto troupe::actor<Reporter> =
    troupe::describe<Reporter>("Reporter").methods<&Reporter::report>();

// Its only parameter converges to the answer.
class Constant : public troupe::train::Model {
 public:
  std::vector<troupe::train::Parameter> parameters() override { return {{"value", value_}}; }
  std::uint64_t samples() const override { return 12; }
  double gradients(const troupe::train::Batch& batch, const std::vector<troupe::Tensor>& sums) override {
    float error = value_.span<float>()[0] - static_cast<float>(answer());
    auto count = static_cast<float>(batch.samples.size());
    sums[0].span<float>()[0] += error * count;
    return error * error * count;
  }

 private:
  troupe::Tensor value_ = troupe::Tensor::zeros(troupe::DType::f32, {1});
};

class Oracle : public troupe::serve::Model {
 public:
  const troupe::serve::Signature& signature() const override { return signature_; }
  troupe::serve::Values predict(const troupe::serve::Values& inputs) override {
    troupe::Tensor out = inputs[0].numbers.clone();
    for (float& value : out.span<float>()) value += static_cast<float>(answer());
    return {{"y", inputs[0].shape, out, {}}};
  }

 private:
  troupe::serve::Signature signature_{{{"x", "FP32", {-1, 1}}}, {{"y", "FP32", {-1, 1}}}};
};

void trial_of_answer(troupe::sweep::Trial& trial) { trial.report(1, {{"loss", answer()}}); }

namespace {

void print_reports(const std::vector<troupe::Handle<Reporter>>& actors) {
  for (const auto& actor : actors)
    std::cout << "report " << actor.call<&Reporter::report>().get() << std::endl;
}

void on_every_node() {
  std::vector<troupe::Handle<Reporter>> actors;
  for (const auto& node : troupe::nodes())
    actors.push_back(troupe::spawn<Reporter>(troupe::ActorOptions().node(node.name)));
  print_reports(actors);
}

void anywhere() {
  std::vector<troupe::Handle<Reporter>> actors(6);
  for (auto& actor : actors) actor = troupe::spawn<Reporter>();
  print_reports(actors);
}

void in_a_gang() {
  troupe::PlacementGroup gang(2, troupe::Bundle().cpus(1), troupe::PlacementGroupOptions().strict_spread());
  // The members have no restarts, so neither may start before the gang has left a node that refuses the
  // program. Each is called before the next is spawned.
  std::vector<troupe::Handle<Reporter>> members;
  for (int bundle = 0; bundle < 2; ++bundle) {
    members.push_back(troupe::spawn<Reporter>(gang.bundle(bundle)));
    members.back().call<&Reporter::report>().get();
  }
  print_reports(members);
}

void service() {
  auto options = troupe::ActorOptions().name("reporter").detached().get_or_create().max_restarts(-1).cpus(1);
  auto actor = troupe::spawn<Reporter>(options).with(troupe::CallOptions().retries(5));
  std::cout << "report " << actor.call<&Reporter::report>().get() << std::endl;
}

void sweep() {
  troupe::sweep::Sweep search;
  search.uniform("x", 0, 1).minimize("loss").trials(4);
  troupe::sweep::Result result = search.run<&trial_of_answer>();
  std::cout << "complete " << result.complete << " loss " << result.best.value << std::endl;
}

void train() {
  auto result = troupe::train::Trainer().ranks(2).batch_size(12).steps(1).sgd(1).run<Constant>();
  std::cout << "trained " << result.parameters[0].value.span<float>()[0] << std::endl;
}

const std::map<std::string, void (*)()> kCommands = {
    {"every_node", on_every_node}, {"anywhere", anywhere}, {"gang", in_a_gang},
    {"service", service},          {"sweep", sweep},       {"train", train}};

}  // namespace

int main(int argc, char** argv) try {
  auto command = kCommands.find(argc > 1 ? argv[1] : "");
  if (command == kCommands.end()) {
    Oracle model;
    return troupe::serve::run_model(model, argc, argv);
  }
  troupe::Runtime runtime(argc, argv, troupe::classes<Reporter>);
  command->second();
} catch (const std::exception& failure) {
  std::cout << "failed: " << failure.what() << std::endl;
  return 1;
}
