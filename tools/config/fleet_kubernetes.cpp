#include "tools/config/fleet_kubernetes.h"

#include <fmt/core.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "core/control/address.h"

namespace troupe::tools {
namespace {

const std::string kAccount = "/var/run/secrets/kubernetes.io/serviceaccount/";

std::string server_of_pods() {
  const char *host = std::getenv("KUBERNETES_SERVICE_HOST"), *port = std::getenv("KUBERNETES_SERVICE_PORT");
  if (host == nullptr || port == nullptr) return {};
  std::string name = host;
  return "https://" + (name.find(':') == name.npos ? name : "[" + name + "]") + ":" + port;
}

// A relative path is resolved against the directory of the fleet file.
std::string readable(const settings::Section& section, const char* key, const char* of_pods) {
  std::string path =
      std::filesystem::absolute(section.file()).parent_path() / section.text(key, kAccount + of_pods);
  if (!std::ifstream(path))
    section.fail(fmt::format("cannot read {}; set kubernetes.{} to a readable file", path, key),
                 section.has(key) ? section.node(key) : section.all());
  return path;
}

}  // namespace

void read_kubernetes(const settings::Section& file, FleetFile& to) {
  const settings::YamlNode none{.kind = settings::YamlNode::Kind::map, .line = 1};
  settings::Section section(file.has("kubernetes") ? file.node("kubernetes") : none, file.file(),
                            "kubernetes");
  section.expect({"head", "server", "token_file", "ca_file", "namespace"});
  gcs::kubernetes::Access access;
  access.server = section.text("server", server_of_pods());
  if (!access.server.starts_with("https://"))
    section.fail(
        fmt::format("kubernetes.server must be the https:// URL of the API server, got \"{}\"; outside a "
                    "pod, set \"kubernetes: {{server: 'https://HOST:6443', token_file: token, ca_file: "
                    "ca.crt, namespace: NAME}}\"",
                    access.server));
  // A pod's service account is valid only for the pod's own API server.
  for (const char* key : {"token_file", "ca_file", "namespace"}) {
    if (section.has("server") && !section.has(key))
      section.fail(fmt::format("kubernetes.{} is required when kubernetes.server is set", key));
  }
  while (access.server.ends_with('/')) access.server.pop_back();
  access.token_file = readable(section, "token_file", "token");
  access.ca_file = readable(section, "ca_file", "ca.crt");
  access.space = section.text("namespace");
  if (!section.has("namespace")) std::ifstream(kAccount + "namespace") >> access.space;
  if (access.space.empty() ||
      access.space.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") != std::string::npos)
    section.fail(
        fmt::format("kubernetes.namespace must consist of lowercase letters, digits and dashes, got \"{}\"",
                    access.space));
  to.kubernetes = access;
  to.head_for_pods = section.text("head");
  if (auto address = parse_address(to.head_for_pods); section.has("head") && !address)
    section.fail("head: " + address.error().message, section.node("head"));
}

}  // namespace troupe::tools
