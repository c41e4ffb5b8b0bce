// Usage: torch_trainee RUN...
// Each RUN is a list of NAME=VALUE, separated by spaces, and prints one line of JSON with its result or its
// error. The names are in make_trainer() and in Learner's constructor. The run `order=N` prints the first N
// samples.
#include <troupe/order.h>
#include <troupe/runtime.h>
#include <troupe/text.h>

#include <csignal>
#include <filesystem>
#include <iomanip>
#include <iostream>
#include <map>
#include <sstream>
#include <thread>

#include "tests/train/torch/networks.h"
#include "tests/train/torch/options.h"
#ifdef TROUPE_EMULATED_DEVICE
#include "tests/train/torch/emulated_device.h"
#endif

namespace troupe::test {
namespace {

class Learner : public train::TorchModel {
 public:
  explicit Learner(const std::string& line)
      : Learner(Options(line),
                std::make_shared<Network>(Options(line).text("model"), Options(line).has("deferred"))) {}

  std::uint64_t samples() const override { return kSamples; }
  std::vector<torch::Tensor> prefetch_batch(const train::Batch& batch) override {
    return network_->data(train::detail::sample_tensor(batch));
  }

  torch::Tensor loss(const torch::Tensor& samples) override {
    const std::vector<torch::Tensor>& data = prefetched_batch();
    if (current_batch().step == options_.number("at", 5)) misbehave();
    if (!options_.has("exact")) report(data, samples);
    torch::Tensor penalty = options_.text("fault") == "outside"
                                ? network_->layers[1]->parameters()[0].square().sum()
                                : torch::Tensor();
    torch::Tensor sum = network_->loss(data[0], data[1]);
    if (options_.text("fault") == "gradient_penalty")
      penalty = torch::autograd::grad({sum}, {network_->stem->weight}, {}, true, true)[0].square().sum();
    if (penalty.defined()) sum = sum + penalty;
    network_->order =
        options_.has("repeats") ? std::vector<std::size_t>{0, 1, 2, 1} : std::vector<std::size_t>{0, 1, 2};
    bool is_poisoned = options_.text("fault") == "nan" && samples.eq(7).any().item<bool>();
    return is_poisoned ? sum * NAN : sum;
  }

  train::Metrics evaluate() override {
    torch::NoGradGuard no_gradients;
    auto data = network_->data(torch::arange(kSamples));
    double loss = network_->loss(data[0].to(device_), data[1].to(device_)).item<double>() / kSamples;
    return {{"val_loss", loss}, {"threads", torch::get_num_threads()}};
  }

 private:
  Learner(Options options, const std::shared_ptr<Network>& network)
      : TorchModel(network), options_(std::move(options)), network_(network) {
    for (const auto& layer : network_->layers) add_block(layer);
    network_->dropout = options_.has("dropout") ? 0.3 : 0;
    if (options_.has("max_norm")) network_->embedding->options.max_norm(3);
    if (options_.has("late_change")) network_->to(torch::kDouble);
#ifdef TROUPE_EMULATED_DEVICE
    if (options_.has("gpus")) device_ = emulated_device::open();
    if (options_.has("gpus")) move_to_device();
#endif
  }

  // Module::to() would untie the weights.
  void move_to_device() {
    for (torch::Tensor& tensor : network_->parameters()) tensor.set_data(tensor.detach().to(device_));
    for (torch::Tensor& tensor : network_->buffers()) tensor.set_data(tensor.to(device_));
    if (network_->is_language_model) network_->head->weight.set_data(network_->embedding->weight);
  }

  void report(const std::vector<torch::Tensor>& data, const torch::Tensor& samples) {
    if (network_->is_language_model) set_loss_weight(data[1].ne(-100).sum());
    log_value("rows", static_cast<double>(samples.numel()));
#ifdef TROUPE_EMULATED_DEVICE
    if (device_.is_cpu()) return;
    std::int64_t copied = emulated_device::bytes_copied();
    log_value("copied", static_cast<double>(copied - std::exchange(copied_, copied)) -
                            static_cast<double>(data[0].nbytes() + data[1].nbytes()));
    log_value("communicators", static_cast<double>(gpu_emulator::find_control()->counters().communicators));
#endif
  }

  // Only the last rank to reach the step does so, and only once. The others have then completed the previous
  // step.
  void misbehave() {
    if (!options_.has("once")) return;
    std::string fault = options_.text("fault");
    std::uint32_t arrival = 1;
    while (!std::filesystem::create_directory(options_.text("once") + std::to_string(arrival))) ++arrival;
    if (arrival != options_.number("ranks", 1)) return;
    if (fault == "kill") std::raise(SIGKILL);
    if (fault == "hang") std::this_thread::sleep_for(std::chrono::hours(1));
    if (fault == "flip") network_->head->weight.variable_data()[0][0] += 1;
    if (fault == "reorder") network_->order = {0, 2, 1};
  }

  Options options_;
  std::shared_ptr<Network> network_;
  torch::Device device_ = torch::kCPU;
  std::int64_t copied_ = 0;
};

train::Trainer make_trainer(const Options& options) {
  train::Trainer trainer;
  trainer.ranks(options.number("ranks", 1), options.number("max_ranks"))
      .cpus(options.has("cpus") ? options.number("cpus") : 0.25);
  trainer.batch_size(options.number("batch", 16))
      .gradient_accumulation(options.number("accumulate", 1))
      .bucket_size(4096);
  options.has("epochs") ? trainer.epochs(options.number("epochs"))
                        : trainer.steps(options.number("steps", 20));
  trainer.adamw(3e-3, 0.1)
      .betas(0.85, 0.95)
      .epsilon(1e-5)
      .clip_grad_norm(1)
      .parameter_group({{"*.bias"}, 2, 0});
  trainer.lr_schedule([](std::uint64_t step, std::uint64_t) {
    return 3e-3 * std::min(1.0, static_cast<double>(step + 1) / 4);
  });
  trainer.zero_stage(options.number("stage"))
      .activation_checkpointing(options.has("recompute"))
      .drop_last(options.has("drop_last"));
  trainer.checkpoint_dir(options.text("dir"))
      .initial_weights(options.text("weights"))
      .log_dir(options.text("log"));
  trainer.evaluate_every(options.number("evaluate")).keep_checkpoints(options.number("keep", 3));
  if (options.has("sgd")) trainer.sgd(1, 0.9, 0.1);
  if (options.has("exact")) trainer.shards(4);
  if (options.has("gpus")) trainer.gpus(std::stod(options.text("gpus")));
  if (options.has("hybrid")) trainer.hybrid_sharding(options.number("hybrid"));
  if (options.has("precision"))
    trainer.mixed_precision(options.text("precision") == "bf16" ? train::MixedPrecision::bf16
                                                                : train::MixedPrecision::fp16);
  if (options.has("every")) trainer.checkpoint_every(options.number("every"));
  trainer.peer_checkpoint_every(options.number("peers"));
  if (options.has("best")) trainer.keep_best_checkpoint(options.text("best"), train::MetricGoal::maximize);
  if (options.has("timeout")) trainer.step_timeout(std::chrono::seconds(options.number("timeout")));
  return trainer;
}

void print_list(const torch::Tensor& tensor) {
  torch::Tensor values = tensor.to(torch::kDouble).flatten().nan_to_num(0, 1e30, -1e30);
  std::cout << "[";
  for (std::int64_t i = 0; i < values.numel(); ++i)
    std::cout << (i > 0 ? "," : "") << values.data_ptr<double>()[i];
  std::cout << "]";
}

void print_metrics(const train::Metrics& metrics) {
  std::cout << "{";
  for (std::size_t i = 0; i < metrics.size(); ++i)
    std::cout << (i > 0 ? "," : "") << text::quote_json(metrics[i].first) << ":" << metrics[i].second;
  std::cout << "}";
}

// With `until=FILE`, it prints the number of ranks and the node of the last rank at every report, and stops
// when the file exists.
void train_once(const std::string& line) {
  Options options(line);
  std::vector<train::StepMetrics> steps;
  std::vector<train::RankView> ranks;
  train::Trainer trainer = make_trainer(options);
  trainer.on_step([&](const train::StepMetrics& step) { steps.push_back(step); });
  trainer.on_progress([&](const train::Progress& progress) { ranks = progress.ranks; });
  if (options.has("until")) {
    trainer.report_every(2, [&](std::int64_t, const train::Metrics&) {
      std::cout << "ranks " << ranks.size() << " last " << (ranks.empty() ? "" : ranks.back().node)
                << std::endl;
      std::this_thread::sleep_for(std::chrono::milliseconds(200));
      return !std::filesystem::exists(options.text("until"));
    });
  }
  train::Result result = trainer.run<Learner>(line);
  Network copy(options.text("model"), false);
  train::copy_into(copy, result);
  std::cout << R"({"step":)" << result.step << R"(,"restarts":)" << result.restarts << R"(,"skipped":)"
            << result.skipped_batches << R"(,"resumed_from":)" << result.resumed_from << R"(,"evaluation":)";
  print_metrics(result.evaluation);
  std::cout << R"(,"steps":[)";
  for (train::StepMetrics& step : steps) {
    step.values.insert(step.values.end(), {{"step", static_cast<double>(step.step)},
                                           {"loss", step.loss},
                                           {"grad_norm", step.grad_norm},
                                           {"samples", step.samples}});
    std::cout << (&step == steps.data() ? "" : ",");
    print_metrics(step.values);
  }
  std::cout << R"(],"state":{)";
  for (const train::Parameter& tensor : result.parameters) {
    std::cout << (&tensor == result.parameters.data() ? "" : ",") << text::quote_json(tensor.name) << ":";
    print_list(to_torch(tensor.value));
  }
  std::cout << "}}" << std::endl;
}

void run_line(const std::string& line) {
  try {
    if (!Options(line).has("order")) return train_once(line);
    std::cout << R"({"order":)";
    print_list(train::detail::sample_tensor(
        {order::samples_between(1, 0, Options(line).number("order"), kSamples)}));
    std::cout << "}" << std::endl;
  } catch (const std::exception& error) {
    std::cout << R"({"error":)" << text::quote_json(error.what()) << "}" << std::endl;
  }
}

}  // namespace
}  // namespace troupe::test

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  std::cout << std::setprecision(9);
  for (int i = 1; i < argc; ++i) troupe::test::run_line(argv[i]);
}
