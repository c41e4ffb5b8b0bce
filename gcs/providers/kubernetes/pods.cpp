#include "gcs/providers/kubernetes/pods.h"

#include <fmt/core.h>
#include <nlohmann/json.hpp>
#include <sstream>
#include <utility>

#include "core/http/message.h"

namespace troupe::gcs::kubernetes {
namespace {

using nlohmann::json;

constexpr long kNotThere = 404, kThereAlready = 409, kExpired = 410, kTimedOut = 504;
constexpr int kPage = 100, kMaxPages = 10'000, kListTries = 3;

Error refusal(const Answer& answer) {
  json status = json::parse(answer.body, nullptr, false);
  std::string why = fmt::format("Kubernetes returned HTTP status {}", answer.status);
  if (status.contains("message") && status["message"].is_string())
    why += ": " + status["message"].get<std::string>();
  if (answer.status == 401) why += "; token_file must contain a valid service account token";
  return Error(answer.status == kTimedOut ? ErrorKind::unavailable : ErrorKind::invalid_argument, why);
}

}  // namespace

Result<Answer> Pods::expect(const Request& request, long or_else) {
  Result<Answer> answer = ask_(request);
  if (!answer || answer->status / 100 == 2 || answer->status == or_else) return answer;
  return refusal(*answer);
}

Result<void> Pods::create(const std::string& node, const NodeType& type) {
  std::string manifest;
  try {
    manifest = pod_manifest(cluster_, node, type);
  } catch (const json::exception& wrong) {
    return Error(ErrorKind::invalid_argument,
                 fmt::format("type {}: metadata, pod or container is not valid in a pod manifest: {}",
                             type.name, wrong.what()));
  }
  // The secret may have been deleted, so it is always created. If that fails, there is certainly no pod.
  if (auto secret = expect({"POST", "secrets", secret_manifest(cluster_)}, kThereAlready); !secret)
    return Error(ErrorKind::internal, secret.error().message);
  auto made = expect({"POST", "pods", manifest}, kThereAlready);
  // The next list() must include the pod, even if the watch has not reported it yet.
  if (made && made->status != kThereAlready)
    known_[node] = {node, Machine::State::running, "pod " + cluster_.pod(node)};
  else
    version_.clear();
  return made ? Result<void>() : made.error();
}

Result<void> Pods::remove(const std::string& node) {
  auto done = expect({"DELETE", "pods/" + cluster_.pod(node)}, kNotThere);
  return done ? Result<void>() : done.error();
}

Result<std::vector<Machine>> Pods::list() {
  Result<void> done;
  try {
    if (!version_.empty()) done = watch();
    for (int i = 0; done && version_.empty() && i < kListTries; ++i) done = relist();
  } catch (const json::exception& wrong) {
    done = Error(ErrorKind::internal, fmt::format("cannot parse the Kubernetes response: {}", wrong.what()));
  }
  if (!done) return done.error();
  if (version_.empty())
    return Error(ErrorKind::unavailable, "the pod list expired before its last page was read");
  std::vector<Machine> all;
  for (const auto& [name, machine] : known_) {
    if (!name.empty()) all.push_back(machine);
  }
  return all;
}

std::string Pods::selected() const {
  return "pods?labelSelector=" + encode_url(kClusterLabel + ("=" + cluster_.mark));
}

Result<void> Pods::relist() {
  known_.clear();
  std::string next;
  for (int i = 0; i < kMaxPages && version_.empty(); ++i) {
    auto answer = expect(
        {"GET", selected() + "&limit=" + std::to_string(kPage) + "&continue=" + encode_url(next)}, kExpired);
    if (!answer) return answer.error();
    if (answer->status == kExpired) break;
    json page = json::parse(answer->body);
    for (const json& pod : page.at("items")) {
      Machine machine = machine_of(cluster_, pod);
      known_[machine.name] = machine;
    }
    next = page.at("metadata").value("continue", "");
    if (next.empty()) version_ = page.at("metadata").at("resourceVersion");
  }
  return {};
}

Result<void> Pods::watch() {
  std::string version = std::exchange(version_, {});
  auto answer =
      expect({"GET", selected() + "&watch=true&allowWatchBookmarks=true&timeoutSeconds=1&resourceVersion=" +
                         encode_url(version)},
             kExpired);
  if (!answer) return answer.error();
  if (answer->status == kExpired) return {};
  std::istringstream lines(answer->body);
  for (std::string line; std::getline(lines, line);) {
    json event = json::parse(line);
    std::string type = event.at("type");
    if (type == "ERROR") return {};  // Status 410 is also reported this way.
    version = event.at("object").at("metadata").at("resourceVersion");
    if (type == "BOOKMARK") continue;
    Machine machine = machine_of(cluster_, event.at("object"));
    if (type == "DELETED")
      known_.erase(machine.name);
    else
      known_[machine.name] = machine;
  }
  version_ = version;
  return {};
}

}  // namespace troupe::gcs::kubernetes
