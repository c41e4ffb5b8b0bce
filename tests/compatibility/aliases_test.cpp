// Checks that each older name in docs/reference/aliases.md means the same as its current name, and that
// the code of release 0.3 compiles without an API level.
#include <gtest/gtest.h>
#include <troupe/data.h>
#include <troupe/metrics.h>
#include <troupe/program.h>
#include <troupe/serve.h>
#include <troupe/sweep.h>
#include <troupe/text.h>
#include <troupe/tokeniser.h>
#include <troupe/train.h>
#include <troupe/troupe.h>

#include <utility>

struct Doubler {
  int twice(int number) { return 2 * number; }
};
template <>
inline constexpr auto troupe::actor<Doubler> = describe<Doubler>("Doubler").methods<&Doubler::twice>();

#ifndef __clang__
// With GCC, a description finds the program's class before Troupe's class of the same name.
struct Error {};
template <>
inline constexpr auto troupe::actor<Error> = describe<Error>("Error");
static_assert(std::is_same_v<decltype(troupe::actor<Error>)::Type, ::Error>);
#endif

namespace {

int square(int number) { return number * number; }

// Release 0.2 declared the order as a parameter, so it accepted {}.
using Inputs = const std::vector<int>&;
using Pool = const troupe::ActorPool<Doubler>&;
static_assert(requires(Inputs inputs, Pool pool) {
  troupe::results_of<&square>(inputs, {});
  troupe::results_of<&square>(troupe::FunctionOptions(), inputs, {});
  troupe::results_of<&square>(inputs, troupe::ResultOrder::completion);
  pool.map<&Doubler::twice>(inputs, {});
  pool.with({}).map<&Doubler::twice>(inputs, {});
});

TEST(ReleasedTypes, AnErrorBindsItsNineMembers) {
  const troupe::Error error(troupe::ErrorKind::not_found, "gone");
  const auto& [kind, message, type, exception, backtrace, actor, incarnation, node, cause] = error;
  EXPECT_EQ(&message, &error.message);
  EXPECT_EQ(kind, troupe::ErrorKind::not_found);
}

TEST(Release03, BindingsNameAllMembers) {
  auto [body, type, status, headers] = troupe::serve::Response{"text", "type", 201, {{"name", "value"}}};
  EXPECT_EQ(headers.size(), 1U);
  auto [samples, seed, step, epoch] = troupe::train::Batch{{}, 1, 2, 3};
  EXPECT_EQ(epoch, 3U);
}

namespace with_directive {
using namespace troupe::train;
static_assert(std::is_same_v<Result, Outcome> && std::is_same_v<Metrics, Numbers>);
}  // namespace with_directive

using namespace std::chrono_literals;
namespace data = troupe::data;
namespace train = troupe::train;

static_assert(std::is_same_v<troupe::Gang, troupe::PlacementGroup>);
static_assert(std::is_same_v<troupe::GangOptions, troupe::PlacementGroupOptions>);
static_assert(std::is_same_v<troupe::JournalPlace, troupe::JournalLocation>);
static_assert(std::is_same_v<train::Numbers, train::Metrics>);
static_assert(std::is_same_v<train::Outcome, train::Result>);
static_assert(std::is_same_v<troupe::sweep::Numbers, troupe::sweep::Metrics>);
static_assert(std::is_same_v<troupe::sweep::Outcome, troupe::sweep::Result>);
static_assert(std::is_same_v<troupe::serve::OnPiece, troupe::serve::OnChunk>);
static_assert(std::is_same_v<data::Tokeniser, data::Tokenizer>);
static_assert(std::is_same_v<data::TokeniserLearner, data::TokenizerTrainer>);
static_assert(troupe::ResultOrder::of_pieces == troupe::ResultOrder::input);
static_assert(troupe::ResultOrder::as_done == troupe::ResultOrder::completion);
// Checkpoints store these values.
static_assert(train::Averaging::exact == train::Averaging{0} &&
              train::Averaging::deterministic == train::Averaging{0});
static_assert(train::Averaging::server == train::Averaging{2} &&
              train::Averaging::parameter_server == train::Averaging{2});

TEST(Aliases, OptionsOfCallsFunctionsAndActors) {
  EXPECT_EQ(troupe::CallOptions().timeout(5ms).deadline(), 5ms);
  EXPECT_EQ(troupe::CallOptions().deadline(5ms).timeout(), 5ms);
  EXPECT_EQ(troupe::FunctionOptions().timeout(5ms).deadline(), 5ms);
  EXPECT_EQ(troupe::FunctionOptions().deadline(5ms).timeout(), 5ms);
  EXPECT_TRUE(std::as_const(troupe::CallOptions().retry_exceptions()).after_exceptions());
  EXPECT_TRUE(std::as_const(troupe::FunctionOptions().after_exceptions()).retry_exceptions());
  EXPECT_EQ(troupe::ActorOptions().restart_window(5s).within(), 5s);
  EXPECT_EQ(troupe::ActorOptions().durable({}).within(5s).restart_window(), 5s);
}

struct Untrained : train::Model {
  std::vector<train::Parameter> parameters() override { return {}; }
  std::uint64_t samples() const override { return 0; }
  double gradients(const train::Batch&, const std::vector<troupe::Tensor>&) override { return 0; }
};

std::string error_of(const train::Trainer& trainer) {
  try {
    trainer.run<Untrained>();
  } catch (const troupe::InvalidArgument& error) {
    return error.what();
  }
  return "no error";
}

// An invalid value shows which setting a setter has changed, because the error names the setting.
TEST(Aliases, TrainerSettersChangeTheSameSetting) {
  auto trainer = [] { return train::Trainer().steps(1); };
  auto expect_both = [](const train::Trainer& older, const train::Trainer& current, const char* name) {
    EXPECT_EQ(error_of(older), error_of(current));
    EXPECT_NE(error_of(older).find(name), std::string::npos) << error_of(older);
  };
  expect_both(trainer().batch(0), trainer().batch_size(0), "batch_size");
  expect_both(trainer().accumulate(0), trainer().gradient_accumulation(0), "gradient_accumulation");
  expect_both(trainer().clip(-1), trainer().clip_grad_norm(-1), "clip_grad_norm");
  expect_both(trainer().spike(0.5), trainer().rollback_on_loss_spike(0.5), "rollback_on_loss_spike");
  expect_both(trainer().folder("ftp://x"), trainer().checkpoint_dir("ftp://x"), "checkpoint_dir");
}

TEST(Aliases, ResultsAndAccessors) {
  train::Result result;
  result.step = 7;
  EXPECT_EQ(result.metadata(), result.facts());
  EXPECT_EQ(result.metadata().front().second, "7");
  EXPECT_FALSE((train::Parameter{"mean", {}, false}).trainable());
  EXPECT_EQ(train::Settings().optimizer(), train::Settings::Optimizer::adamw);
}

TEST(Aliases, Tokenizer) {
  data::TokenizerTrainer trainer;
  trainer.add("to be or not to be");
  data::Tokenizer tokenizer = trainer.train(300);
  EXPECT_EQ(tokenizer.json(), trainer.learn(300).json());
  EXPECT_EQ(tokenizer.bytes(tokenizer.eos_id()), "<|endoftext|>");
  EXPECT_EQ(tokenizer.end(), tokenizer.eos_id());
}

TEST(PublicText, ParsesOrThrows) {
  EXPECT_EQ(troupe::text::parse_duration("1h30m"), 90min);
  EXPECT_EQ(troupe::text::parse_duration("0.3s"), 300ms);
  EXPECT_EQ(troupe::text::parse_size("8Gi"), std::int64_t{8} << 30);
  EXPECT_THROW(troupe::text::parse_duration("soon"), troupe::InvalidArgument);
  EXPECT_THROW(troupe::text::parse_size("large"), troupe::InvalidArgument);
}

}  // namespace
