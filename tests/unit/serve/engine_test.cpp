#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>

#include "actors/serve/engine/hang_watch.h"
#include "actors/serve/engine/presets.h"
#include "actors/serve/scheduler/prefix_router.h"
#include "troupe/errors.h"

namespace troupe::serve {
namespace {

using testing::HasSubstr;

const InstalledEngines kAllEngines = {{"llama-server", {"llama-server"}},
                                      {"vllm", {"vllm", "serve"}},
                                      {"sglang", {"sglang", "serve"}},
                                      {"tensorrt-llm", {"trtllm-serve", "serve"}},
                                      {"transformers", {"transformers", "serve"}}};

std::string command_line(const EngineOptions& options, const EngineModel& model) {
  return fmt::format("{}", fmt::join(plan_launch(options, model, kAllEngines, 20001).command, " "));
}

TEST(EnginePresets, FollowTheFilesAndTheHardware) {
  EXPECT_EQ(choose_preset({}, {.name = "chat", .path = "m", .is_gguf = true}, kAllEngines), "llama-server");
  EXPECT_EQ(choose_preset({}, {.name = "chat", .path = "m"}, kAllEngines), "transformers");
  EXPECT_EQ(choose_preset({}, {.name = "chat", .path = "m", .sees_gpu = true}, kAllEngines), "vllm");
  EXPECT_EQ(choose_preset({}, {.name = "chat", .path = "m"}, {{"sglang", {}}}), "sglang");
  EXPECT_THROW(
      choose_preset({}, {.name = "chat", .path = "m", .adapters = {{"a", "p"}}}, {{"transformers", {}}}),
      InvalidArgument);
}

TEST(EnginePresets, UseTheReservedGpus) {
  EngineOptions options;
  EngineModel model{.name = "chat", .path = "/m", .gpus = 4, .sees_gpu = true};
  EXPECT_EQ(command_line(options, model),
            "vllm serve /m --served-model-name chat --enable-prompt-tokens-details --tensor-parallel-size 4 "
            "--host 127.0.0.1 --port 20001");
  options.name = "sglang";
  EXPECT_THAT(command_line(options, model), HasSubstr("--tp-size 4 "));
  model.gpus = 0.5;
  EXPECT_THAT(command_line(options, model), HasSubstr("--mem-fraction-static 0.45 "));
  options.name = "vllm";
  EXPECT_THAT(command_line(options, model), HasSubstr("--gpu-memory-utilization 0.45 "));
}

TEST(EnginePresets, StartTensorRtLlmOnlyByName) {
  EngineOptions options;
  EngineModel model{.name = "chat", .path = "/m/files", .gpus = 2, .sees_gpu = true};
  EXPECT_THROW(choose_preset(options, model, {{"tensorrt-llm", {}}}), InvalidArgument);
  options.name = "tensorrt-llm";
  options.context_length = 4096;
  EXPECT_EQ(command_line(options, model),
            "trtllm-serve serve /m/files --tp_size 2 --max_seq_len 4096 --host 127.0.0.1 --port 20001");
  model.gpus = 0.5;
  EXPECT_THAT(command_line(options, model), HasSubstr("--kv_cache_free_gpu_memory_fraction 0.45 "));
  EXPECT_THROW(check_engine(options, true), InvalidArgument);
  options.adapters = {{"a", "record", "."}};
  EXPECT_THROW(check_engine(options, false), InvalidArgument);
}

TEST(EnginePresets, GiveEachLlamaSlotItsOwnContext) {
  EngineOptions options;
  EngineModel model{.name = "chat", .path = "/m", .is_gguf = true, .context = {2048, 1000}};
  EXPECT_THAT(command_line(options, model), HasSubstr("--parallel 8 --ctx-size 16384 "));
  model.context = {131072, 128 << 10};
  EXPECT_THAT(command_line(options, model), HasSubstr("--parallel 4 --ctx-size 32768 "));
  options.context_length = 65536;
  EXPECT_THAT(command_line(options, model), HasSubstr("--parallel 1 --ctx-size 65536 "));
  options.args = {"-np", "3"};
  EXPECT_THAT(command_line(options, model), HasSubstr("chat --ctx-size 196608 "));
  options.args = {"-c", "512"};
  EXPECT_THAT(command_line(options, model), testing::Not(HasSubstr("--ctx-size")));
}

TEST(EnginePresets, SelectAdaptersAsEachEngineExpects) {
  EngineOptions options;
  EngineModel model{.name = "chat", .path = "/m", .adapters = {{"a", "/a"}, {"b", "/b"}}};
  auto body_for = [&](const char* preset, const char* adapter) {
    options.name = preset;
    return plan_launch(options, model, kAllEngines, 1).dialect.adapt({"/", R"({"model":"x"})", adapter});
  };
  EXPECT_EQ(body_for("vllm", "b"), R"({"model":"b"})");
  EXPECT_EQ(body_for("sglang", "b"), R"({"model":"chat:b"})");
  EXPECT_EQ(body_for("llama-server", "b"),
            R"({"model":"chat","lora":[{"id":0,"scale":0},{"id":1,"scale":1}]})");
  EXPECT_EQ(body_for("llama-server", ""),
            R"({"model":"chat","lora":[{"id":0,"scale":0},{"id":1,"scale":0}]})");
  options.name = "llama-server";
  EXPECT_THAT(command_line(options, model), HasSubstr("--lora /a,/b --cache-ram 0 "));
  EXPECT_THAT(plan_launch(options, model, kAllEngines, 1).dialect.refusal_of({"/v1/messages"}),
              HasSubstr("cannot select an adapter"));
  options.args = {"--cache-ram", "-1"};
  EXPECT_THROW(command_line(options, model), InvalidArgument);
  options.name = "vllm";
  EXPECT_THAT(command_line(options, model), HasSubstr("--max-loras 2 "));
  options = {};
  options.command = {"server", "-p${port}", "${model}/w", "${HOME}", "${adapters}"};
  EXPECT_EQ(command_line(options, model), "server -p20001 /m/w ${HOME} a=/a b=/b");
}

// Returns the seconds until the watch gives up, or 0 if it does not within an hour.
int seconds_until_hang(EngineActivity activity, bool is_healthy, bool has_output = false) {
  HangWatch watch({});
  for (int second = 0; second < 3600; ++second) {
    activity.parts += has_output ? 1 : 0;
    if (!watch.update(HangWatch::Time(std::chrono::seconds(second)), activity, is_healthy).empty())
      return second;
  }
  return 0;
}

TEST(HangWatch, DistinguishesBusyEnginesFromHungOnes) {
  EXPECT_EQ(seconds_until_hang({}, true), 0);
  EXPECT_EQ(seconds_until_hang({}, false), 31);
  EXPECT_EQ(seconds_until_hang({.running_streams = 1}, false, true), 0);
  EXPECT_EQ(seconds_until_hang({.running_streams = 1}, true), 121);
  EXPECT_EQ(seconds_until_hang({.running_streams = 1, .unstreamed = 1}, true), 1801);
  EXPECT_EQ(seconds_until_hang({.starting_streams = 1}, true), 1801);
}

class PrefixRouting : public testing::Test {
 protected:
  // The request stays in progress.
  PrefixRouter::ReplicaId send(std::initializer_list<std::string> messages) {
    PromptPrefixes& prompt = prompts.emplace_back();
    for (const std::string& message : messages) prompt.add_text(message);
    PrefixRouter::ReplicaId replica = router.choose(prompt, replicas);
    router.start(replica, prompt);
    return replica;
  }

  PrefixRouter router;
  std::vector<PrefixRouter::ReplicaId> replicas = {1, 2, 3, 4};
  std::deque<PromptPrefixes> prompts;
  const std::string system_prompt = std::string(2000, 's');
};

TEST_F(PrefixRouting, SpreadsAPopularPrefixAndKeepsEachConversation) {
  std::vector<PrefixRouter::ReplicaId> assigned;
  assigned.reserve(16);
  for (int user = 0; user < 16; ++user) assigned.push_back(send({system_prompt, std::to_string(user)}));
  for (PrefixRouter::ReplicaId replica : replicas) EXPECT_EQ(router.load(replica), 4U);
  for (std::size_t user = 16; user-- > 0;) {
    router.finish(assigned[user], prompts[user]);
    EXPECT_EQ(send({system_prompt, std::to_string(user), "Yes.", "Why?"}), assigned[user]);
  }
}

TEST_F(PrefixRouting, RecognizesTheStartOfASingleText) {
  PrefixRouter::ReplicaId home = send({system_prompt + "first"});
  EXPECT_EQ(send({system_prompt + "second"}), home);
  EXPECT_NE(send({"other"}), home);
}

TEST_F(PrefixRouting, LeavesAnOverloadedReplica) {
  replicas = {1};
  for (int user = 0; user < 8; ++user) send({std::to_string(user)});
  replicas = {1, 2};
  EXPECT_EQ(send({"0", "Yes.", "Why?"}), 2U);
}

}  // namespace
}  // namespace troupe::serve
