#include "gcs/providers/kubernetes/manifests.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <string_view>

#include "gcs/providers/node_command.h"

namespace troupe::gcs::kubernetes {
namespace {

using nlohmann::json;

constexpr std::size_t kMaxExitMessageBytes = 300;

// Merges as in RFC 7386, except that lists are appended, so that a user's variables do not replace the token.
void merge(json& to, const NodeType& type, const char* setting) {
  auto text = type.settings.find(setting);
  if (text == type.settings.end()) return;
  json more = json::parse(text->second);
  for (const char* list : {"env", "containers"}) {
    if (to.contains(list) && more.contains(list) && more[list].is_array())
      more[list].insert(more[list].begin(), to[list].begin(), to[list].end());
  }
  to.merge_patch(more);
}

bool has_entry(const json& part, const char* list, const char* key, std::string_view value) {
  if (!part.contains(list)) return false;
  const json& entries = part.at(list);
  return std::any_of(entries.begin(), entries.end(), [&](const json& entry) {
    if (!entry.contains(key) || !entry.at(key).is_string()) return false;
    return entry.at(key).get_ref<const std::string&>() == value;
  });
}

// A container's own /dev/shm has 64 MiB, which is too little for NCCL and for PyTorch's data loaders. The
// volume counts toward the container's memory limit. A malformed template is left to the API server to
// reject.
void add_shared_memory(json& spec) {
  constexpr const char* kVolume = "troupe-shm";
  json& containers = spec["containers"];
  if (!containers.is_array() || containers.empty()) return;
  json& container = containers.front();
  for (const char* path : {"/dev/shm", "/dev/shm/"}) {
    if (has_entry(container, "volumeMounts", "mountPath", path)) return;
  }
  if (spec.contains("hostIPC") && spec["hostIPC"] == json(true)) return;  // The pod uses the host's /dev/shm.
  if (spec.contains("volumes") && !spec["volumes"].is_array()) return;
  if (container.contains("volumeMounts") && !container["volumeMounts"].is_array()) return;
  json mount = {{"name", kVolume}, {"mountPath", "/dev/shm"}};
  container["volumeMounts"].push_back(std::move(mount));
  json volume = {{"name", kVolume}};
  volume["emptyDir"]["medium"] = "Memory";
  spec["volumes"].push_back(std::move(volume));
}

// CPUs get no limit, because a throttled agent would miss its heartbeats.
json resources_of(const Resources& has) {
  json all;
  all["requests"]["cpu"] =
      std::to_string((has.units("cpu") * 1000 + Resources::kOne - 1) / Resources::kOne) + "m";
  for (auto [ours, theirs] : {std::pair("memory", "memory"), std::pair("gpu", "nvidia.com/gpu")}) {
    if (has.units(ours) > 0) all["limits"][theirs] = std::to_string(has.units(ours) / Resources::kOne);
  }
  return all;
}

// These are the requirements of the restricted Pod Security level.
json restricted_security_context() {
  json context = {{"allowPrivilegeEscalation", false}, {"runAsNonRoot", true}};
  context["capabilities"]["drop"] = json::array({"ALL"});
  context["seccompProfile"]["type"] = "RuntimeDefault";
  return context;
}

std::string reason_in(const json& part) {
  std::string reason = part.value("reason", ""), message = part.value("message", "");
  message.erase(message.find_last_not_of(" \n") + 1);
  if (message.size() > kMaxExitMessageBytes)
    message.erase(0, message.find(' ', message.size() - kMaxExitMessageBytes));
  std::replace(message.begin(), message.end(), '\n', ' ');
  return message.empty() ? reason : reason + ": " + message;
}

std::string problem_of(const json& status) {
  if (status.contains("reason")) return reason_in(status);
  for (const json& container : status.value("containerStatuses", json::array())) {
    for (const json& state : container.value("state", json::object())) {
      if (state.contains("reason")) return reason_in(state);
    }
  }
  for (const json& condition : status.value("conditions", json::array())) {
    if (condition.value("status", "") == "False" && condition.contains("reason")) return reason_in(condition);
  }
  return {};
}

}  // namespace

std::string secret_manifest(const Cluster& cluster) {
  json secret = {{"apiVersion", "v1"}, {"kind", "Secret"}};
  secret["metadata"]["name"] = cluster.secret();
  secret["metadata"]["labels"][kClusterLabel] = cluster.mark;
  secret["stringData"]["token"] = cluster.token;
  return secret.dump();
}

std::string pod_manifest(const Cluster& cluster, const std::string& node, const NodeType& type) {
  std::vector<std::string> words = node_arguments(node, type);
  words.insert(words.end(),
               {"--head", cluster.head, "--host", "auto", "--grace-period", agent_grace_period(type)});
  words.insert(words.end(), type.options.begin(), type.options.end());
  json token = {{"name", "TROUPE_TOKEN"}};
  token["valueFrom"]["secretKeyRef"] = {{"name", cluster.secret()}, {"key", "token"}};
  // Kubernetes 1.35 and later copy this label from the machine to the pod. Before, the value is empty.
  json zone = {{"name", "TROUPE_ZONE"}};
  zone["valueFrom"]["fieldRef"]["fieldPath"] = "metadata.labels['topology.kubernetes.io/zone']";
  json container = {{"name", "node"},
                    {"image", type.settings.at("image")},
                    {"command", json::array({"troupe"})},
                    {"args", words},
                    {"env", json::array({token, zone})},
                    {"resources", resources_of(type.resources)},
                    {"terminationMessagePolicy", "FallbackToLogsOnError"}};
  merge(container, type, "container");
  // A type's own context is not merged, because `privileged`, for example, contradicts this one.
  if (container.is_object() && !container.contains("securityContext"))
    container["securityContext"] = restricted_security_context();
  json pod = {{"apiVersion", "v1"}, {"kind", "Pod"}};
  // A service named troupe-head would set variables TROUPE_HEAD_… otherwise.
  pod["spec"] = {{"containers", json::array({container})},
                 {"restartPolicy", "Never"},
                 {"enableServiceLinks", false},
                 {"automountServiceAccountToken", false},
                 {"terminationGracePeriodSeconds", notice_of(type)}};
  merge(pod["spec"], type, "pod");
  add_shared_memory(pod["spec"]);
  merge(pod["metadata"], type, "metadata");
  pod["metadata"]["name"] = cluster.pod(node);
  pod["metadata"]["labels"][kClusterLabel] = cluster.mark;
  return pod.dump();
}

// A pending pod counts as running for the join timeout, because it may never be scheduled.
Machine machine_of(const Cluster& cluster, const json& pod) {
  std::string name = pod.at("metadata").at("name"), prefix = cluster.pod("");
  if (!name.starts_with(prefix)) return {};
  json status = pod.value("status", json::object());
  std::string phase = status.value("phase", "Pending"), problem = problem_of(status);
  bool has_ended = phase == "Succeeded" || phase == "Failed";
  return {name.substr(prefix.size()), has_ended ? Machine::State::ended : Machine::State::running,
          "pod " + name + " is " + phase + (problem.empty() ? "" : " (" + problem + ")")};
}

}  // namespace troupe::gcs::kubernetes
