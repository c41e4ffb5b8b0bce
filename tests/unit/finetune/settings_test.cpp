#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "actors/finetune/config.h"
#include "actors/finetune/run/rank_resources.h"
#include "actors/support/directories/temporary.h"
#include "troupe/errors.h"

namespace troupe::finetune {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr const char* kMinimal = "model: owner/name\ndata: {files: [train.jsonl]}\nsteps: 10\noutput: run\n";

class FinetuneSettings : public ::testing::Test {
 protected:
  Config read(const std::string& text, const std::vector<std::string>& overrides = {}) {
    write_text_file(directory + "/train.jsonl", "");
    write_text_file(directory + "/f.yaml", text);
    return read_config(directory + "/f.yaml", overrides);
  }
  Architecture load(const Json& changes) {
    Json config = {{"model_type", "llama"},   {"vocab_size", 10},       {"hidden_size", 8},
                   {"intermediate_size", 16}, {"num_hidden_layers", 2}, {"num_attention_heads", 2}};
    config.update(changes);
    write_json_file(directory + "/config.json", config);
    return Architecture::load(directory);
  }
  static std::string error_of(const std::function<void()>& work) {
    try {
      work();
    } catch (const Failure& failure) {
      return failure.error().message;
    }
    return "no error";
  }

  directories::TemporaryDirectory temporary;
  std::string directory = temporary.path();
};

TEST_F(FinetuneSettings, GpusDefaultToBf16UnlessARunHasBegunInF32) {
  auto on_gpus = [&](const std::vector<std::string>& overrides) {
    return read_config(directory + "/f.yaml", overrides, true).precision;
  };
  EXPECT_EQ(read(kMinimal).precision, Precision::f32);
  EXPECT_EQ(read(kMinimal, {"parallel.gpus=1"}).precision, Precision::bf16);
  EXPECT_EQ(on_gpus({}), Precision::bf16);
  EXPECT_EQ(on_gpus({"parallel.gpus=0"}), Precision::f32);
  EXPECT_EQ(on_gpus({"precision=f32"}), Precision::f32);
  std::filesystem::create_directory(directory + "/run");
  write_json_file(directory + "/run/run.json", {{"fixed", {{"precision", "f32"}}}});
  EXPECT_EQ(on_gpus({}), Precision::f32);
}

TEST_F(FinetuneSettings, PathsAreRelativeToWhereTheyAreWritten) {
  Config config = read(kMinimal);
  EXPECT_THAT(config.data.files, ElementsAre(directory + "/train.jsonl"));
  EXPECT_EQ(config.output, directory + "/run");
  EXPECT_EQ(config.model, "owner/name");
  EXPECT_EQ(read(kMinimal, {"output=other"}).output, std::filesystem::current_path() / "other");
}

TEST_F(FinetuneSettings, OverridesAddChangeAndRemoveKeys) {
  Config config = read(
      kMinimal, {"--optimizer.lr=1e-05", "lora.rank=4", "steps=None", "epochs=3", "lora.targets=[q_proj]"});
  EXPECT_EQ(config.optimizer.lr, 1e-5);
  EXPECT_EQ(config.steps, 0U);
  EXPECT_EQ(config.epochs, 3);
  EXPECT_EQ(describe_config(config)["lora"].dump(),
            R"({"rank":4,"alpha":8.0,"dropout":0.0,"targets":["q_proj"]})");
  EXPECT_FALSE(read(std::string(kMinimal) + "lora: {rank: 2}\n", {"lora="}).lora.has_value());
}

TEST_F(FinetuneSettings, ErrorsNameTheLineAndTheKey) {
  for (auto entry : {std::pair("optimizer: {lr: -1}", "optimizer.lr must be a finite number >= 0, got -1"),
                     {"optimizer: {schedule: cosin}", "schedule must be one of constant, linear, cosine"},
                     {"lora: {rnak: 8}", "unknown key rnak in lora; did you mean rank?"},
                     {"parallel: {zero: 4}", "zero must be an integer from 0 to 3"},
                     {"precision: fp8", "precision must be one of f32, bf16"},
                     {"require_topology: ''", "require_topology must be a level"},
                     {"epochs: 2", "epochs cannot be combined with steps"}}) {
    EXPECT_THAT(error_of([&] { read(std::string(kMinimal) + entry.first); }),
                HasSubstr(std::string("f.yaml:5: ") + entry.second));
  }
  EXPECT_THAT(error_of([&] { read(kMinimal, {"data.files=missing.jsonl"}); }),
              HasSubstr("missing.jsonl does not exist"));
  EXPECT_THAT(error_of([&] { read(kMinimal, {"steps.a=1"}); }), HasSubstr("cannot override steps.a"));
  EXPECT_THAT(error_of([&] { read(kMinimal, {"parallel.ranks=9"}); }),
              HasSubstr("must be at least 9, got 8"));
  EXPECT_THAT(error_of([&] { read(kMinimal, {"steps=x"}); }), HasSubstr("f.yaml: steps must be an integer"));
}

TEST_F(FinetuneSettings, AByteOrderMarkAndCrlfChangeNothing) {
  EXPECT_EQ(
      describe_config(read(
          "\xef\xbb\xbfmodel: owner/name\r\ndata:\r\n  files: train.jsonl\r\nsteps: 10\r\noutput: run\r\n")),
      describe_config(read(kMinimal)));
}

TEST_F(FinetuneSettings, UnsupportedModelsAreRejectedByName) {
  for (auto entry :
       {std::pair(R"({"model_type": "gpt2"})", "olmo2, granite, got \"gpt2\""),
        {R"({"architectures": ["LlamaForSequenceClassification"]})", "LlamaForSequenceClassification"},
        {R"({"hidden_act": "gelu"})", "hidden_act must be \"silu\""},
        {R"({"rope_scaling": {"type": "proportional"}})", "got \"proportional\""},
        {R"({"partial_rotary_factor": 0.5})", "require the model_type phi3"},
        {R"({"rope_scaling": {"type": "linear", "factor": 0}})", "positive factors"},
        {R"({"quantization_config": {"bits": 4}})", "quantization_config must be absent"},
        {R"({"model_type": "qwen3_moe", "num_key_value_heads": 1, "mlp_only_layers": [0]})",
         "mlp_only_layers must be []"},
        {R"({"num_key_value_heads": 3})", "a divisor of num_attention_heads"},
        {R"({"hidden_size": "8"})", "hidden_size must be an integer"}}) {
    EXPECT_THAT(error_of([&] { load(Json::parse(entry.first)); }), HasSubstr(entry.second));
  }
}

TEST_F(FinetuneSettings, AnArchitectureHasTheOptionsOfItsFamily) {
  EXPECT_EQ(load({{"model_type", "olmo2"}}).sublayer_norm, SublayerNorm::after);
  EXPECT_THAT(lora_targets(load({{"model_type", "phi3"}, {"pad_token_id", 0}})),
              ElementsAre("qkv_proj", "o_proj", "gate_up_proj", "down_proj"));
}

TEST_F(FinetuneSettings, RecordedSettingsAreReadBackUnchanged) {
  Config config = read(
      kMinimal, {"result=best", "lora={targets: q_proj, train_tokens: [a, b], merge: false}",
                 "data.loss=last_turn", "checkpoint_every=10m", "step_timeout=1.5s", "log_every=2",
                 ("optimizer={name: sgd, scale_lr_from_batch: 4, parameter_groups: [{patterns: '*.bias', "
                  "weight_decay: 0}]}"),
                 "parallel={zero: 1, max_ranks: 4, hybrid_sharding: node, spread: true, bucket_size: 1MiB}"});
  Json recorded = describe_config(config);
  EXPECT_EQ(recorded["lora"]["train_tokens"].dump(), R"(["a","b"])");
  EXPECT_EQ(recorded["data"]["loss"], "last_turn");
  EXPECT_EQ(recorded["checkpoint_every"], "600s");
  EXPECT_EQ(describe_lora(config).size(), 4U);
  Config restored = read_recorded_settings(recorded, "run.json");
  restored.data.files = config.data.files;
  EXPECT_EQ(describe_config(restored).dump(), recorded.dump());
}

TEST_F(FinetuneSettings, FractionalEpochsAndWarmupRatiosAreRoundedUp) {
  Config config =
      read(kMinimal, {"steps=", "epochs=1.5", "optimizer={lr: 1, warmup_ratio: 0.25, min_lr: 0.5}"});
  EXPECT_EQ(count_steps(config, 33), 8U);
  EXPECT_EQ(learning_rate_at(config, 1, 8), 0.5);
  EXPECT_EQ(learning_rate_at(config, 5, 8), 0.75);
}

TEST_F(FinetuneSettings, ConflictingKeysAreRefused) {
  for (auto entry :
       {std::pair("parallel.max_ranks=9", "at most batch_size / gradient_accumulation (8), got 9"),
        {"parallel.hybrid_sharding=node", "requires zero"},
        {"optimizer.momentum=0.5", "requires \"name: sgd\""},
        {"optimizer.min_lr=1", "min_lr must be from 0 to 2e-05, got 1"},
        {"optimizer={warmup_steps: 1, warmup_ratio: 0.1}", "cannot be combined with warmup_steps"},
        {"drop_last=true", "requires epochs"},
        {"checkpoint_dir=gs://a", "must be a path or s3://"}}) {
    EXPECT_THAT(error_of([&] { read(kMinimal, {entry.first}); }), HasSubstr(entry.second));
  }
}

TEST_F(FinetuneSettings, AnAbsentWindowIsNotANullWindow) {
  EXPECT_THAT(load({{"model_type", "mistral"}, {"num_key_value_heads", 1}}).windows, ElementsAre(4096, 4096));
  EXPECT_THAT(
      load({{"model_type", "mistral"}, {"num_key_value_heads", 1}, {"sliding_window", nullptr}}).windows,
      ElementsAre(0, 0));
  EXPECT_THAT(load({{"model_type", "qwen2"}, {"num_key_value_heads", 1}, {"sliding_window", 9}}).windows,
              ElementsAre(0, 0));
}

TEST(RankResources, RanksShareTheFreeResources) {
  auto choose = [](std::uint32_t ranks, const std::vector<NodeCapacity>& nodes) {
    ParallelConfig chosen = choose_rank_resources({.ranks = ranks}, nodes);
    return std::pair(chosen.cpus.value_or(-1), chosen.gpus.value_or(-1));
  };
  EXPECT_EQ(choose(2, {{8, 7, 0}}), std::pair(3.0, 0.0));
  EXPECT_EQ(choose(2, {{8, 8, 0}, {6, 6, 0}}), std::pair(6.0, 0.0));
  EXPECT_EQ(choose(2, {{8, 0, 0}}), std::pair(1.0, 0.0));
  EXPECT_EQ(choose(4, {{2, 2, 0}}), std::pair(0.5, 0.0));
  EXPECT_EQ(choose(2, {{96, 96, 0}, {6, 6, 2}}), std::pair(3.0, 1.0));
  EXPECT_EQ(choose(1, {{96, 96, 8}}), std::pair(4.0, 1.0));
  EXPECT_EQ(choose(1, {}), std::pair(1.0, 0.0));
}

}  // namespace
}  // namespace troupe::finetune
