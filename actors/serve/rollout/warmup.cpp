#include "actors/serve/rollout/warmup.h"

#include <fmt/core.h>

#include <algorithm>

#include "actors/serve/model/lost_replicas.h"
#include "actors/serve/protocol/infer.h"
#include "actors/serve/protocol/plain.h"
#include "actors/support/checked.h"

namespace troupe::serve {
namespace {

// The pool replaces a replica whose node is lost, and the call is then repeated.
Outcome try_call(const std::function<Outcome()>& call) {
  for (int tries = 1;; ++tries) {
    try {
      return call();
    } catch (const std::exception& failure) {
      if (Outcome outcome = outcome_of(failure); !outcome.is_cluster_fault || tries == kMaxLostReplicas)
        return outcome;
    }
  }
}

Outcome try_probe(Host& host, const Probe& probe) {
  return try_call([&] {
    Values outputs = send_probe(host.model(), probe, std::chrono::milliseconds(host.deployment().timeout_ms));
    std::string wrong = probe.route() == Route::infer ? check_outputs(outputs, host.signature()) : "";
    return wrong.empty() ? Outcome() : Outcome{{}, 500, wrong};
  });
}

[[noreturn]] void reject(const Host& host, const std::string& why) {
  const std::string& name = host.deployment().name;
  throw_invalid("{}{} {}", host.version().name(),
                name == host.group().deployment().name ? "" : " (" + name + ")", why);
}

std::string send_zeros(Host& host) {
  Probe zeros{.inputs = zeros_for(host.signature()), .is_synthetic = true};
  Outcome outcome = try_call(
      [&] { return Outcome{{}, 200, check_outputs(host.model().predict(zeros.inputs), host.signature())}; });
  if (outcome.why.empty()) {
    host.samples().add(std::move(zeros));
    return "";
  }
  bool is_broken = outcome.status == 200 || outcome.is_lost ||
                   (host.deployment().revision > 1 && outcome.is_programming_error);
  if (is_broken) reject(host, "failed its warmup request: " + outcome.why);
  std::string warning = fmt::format(
      "{} is untested because it rejected the default warmup request (all zeros); set `warmup` to a valid "
      "request: {}",
      host.version().name(), outcome.why);
  std::printf("%s\n", warning.c_str());
  return outcome.status >= 500 ? warning : "";
}

// Without a request of a client, only a programming error shows that a generation is broken.
void try_default_prompt(Host& host) {
  const ModelOptions& options = host.options();
  if (host.uses_engine() || !options.choice.file.ends_with(".py") || !options.warmup.sends_zeros ||
      !options.warmup.requests.empty())
    return;
  try {
    host.model().generate(R"({"text_input":"Hello","parameters":{}})",
                          [](const std::string&) { return false; });
  } catch (const std::exception& failure) {
    if (Outcome outcome = outcome_of(failure); outcome.is_programming_error)
      reject(host, "fails to generate text: " + outcome.why);
  }
}

// Returns nothing if the sample does not fit the signature.
std::optional<Probe> matched(const Probe& sample, const Signature& signature, const std::string& name) {
  InferRequest request;
  request.inputs = sample.inputs;
  try {
    match(request, signature, name);
  } catch (const BadRequest&) {
    return std::nullopt;
  }
  return Probe{std::move(request.inputs)};
}

class Replay {
 public:
  Replay(Host& host, Host& previous, bool replays_all)
      : host_(host), previous_(previous), replays_all_(replays_all) {}

  // Returns nothing if the sample says nothing about the version.
  std::optional<Outcome> send(const Probe& sample) {
    if (sample.route() == Route::generate) return try_probe(host_, sample);
    return sample.route() == Route::infer ? send_inference(sample) : send_plain(sample);
  }

  bool has_other_inputs() const { return has_other_inputs_; }

 private:
  std::optional<Outcome> send_inference(const Probe& sample) {
    const std::string& name = host_.deployment().name;
    const std::optional<RepositoryModel>& model = host_.description().model;
    Signature strict = model ? model->signature : host_.signature();
    strict.is_informational = false;
    std::optional<Probe> probe = matched(sample, host_.signature(), name);
    std::optional<Outcome> outcome;
    if (probe) outcome = try_probe(host_, *probe);
    // A version that declares other inputs is meant to take other requests.
    if (outcome && (outcome->status != 400 || matched(sample, strict, name))) return outcome;
    has_other_inputs_ = true;
    return std::nullopt;
  }

  std::optional<Outcome> send_plain(const Probe& sample) {
    Request request = to_request(sample.inputs);
    request.headers.emplace_back("x-troupe-replay", "1");
    if (replays_all_ || request.method == "GET" || request.method == "HEAD") {
      Outcome outcome = try_probe(host_, {to_values(std::move(request))});
      // The path may have been removed, or the client's session may have expired.
      if (outcome.status >= 400 && outcome.status < 500) return std::nullopt;
      return outcome;
    }
    // Repeating the request could repeat its side effects, so the versions are compared on a GET of its path.
    Probe get{to_values(Request{"GET", request.path, "", "", "", {request.headers.back()}})};
    Outcome outcome = try_probe(host_, get);
    if (outcome.status < 500) return std::nullopt;
    bool is_new_fault =
        previous_.replicas() > 0 ? try_probe(previous_, get).status < 500 : outcome.is_programming_error;
    return is_new_fault ? std::optional(outcome) : std::nullopt;
  }

  Host& host_;
  Host& previous_;
  bool replays_all_;
  bool has_other_inputs_ = false;
};

}  // namespace

std::string warm_up(Host& host) {
  const WarmupOptions& options = host.options().warmup;
  for (std::size_t i = 0; i < options.requests.size(); ++i) {
    std::string why;
    try {
      why = try_probe(host, read_probe(options.requests[i], host.signature())).why;
    } catch (const BadRequest& wrong) {
      why = wrong.what();
    }
    if (!why.empty()) reject(host, fmt::format("failed warmup request {}: {}", i + 1, why));
  }
  std::string warning = options.needs_zeros(host.signature()) ? send_zeros(host) : "";
  if (options.sends_zeros) host.test_batching();
  return warning;
}

std::string replay(Host& host, const std::vector<Host*>& previous, const std::string& mode) {
  if (mode == "none" || previous.empty()) return "";
  // An engine has other routes than any other model, and its requests have no side effects.
  if (host.uses_engine() != previous.front()->uses_engine()) return "";
  std::vector<Probe> samples;
  for (Host* old : previous) std::ranges::move(old->samples().all(), std::back_inserter(samples));
  Replay replay(host, *previous.front(), mode == "all" || host.uses_engine());
  for (const Probe& sample : samples) {
    std::optional<Outcome> outcome = replay.send(sample);
    if (!outcome || outcome->status == 200) continue;
    reject(host,
           "fails on a recent request that the previous version has answered (`replay: none` skips it): " +
               outcome->why);
  }
  if (std::ranges::find(samples, Route::generate, &Probe::route) == samples.end()) try_default_prompt(host);
  // The next update may come before the next client.
  std::ranges::reverse(samples);
  for (const Probe& sample : samples)
    if (sample.route() != Route::infer || !replay.has_other_inputs()) host.samples().add(sample);
  if (!replay.has_other_inputs()) return "";
  return fmt::format("{} does not accept the inputs that the previous version took", host.version().name());
}

}  // namespace troupe::serve
