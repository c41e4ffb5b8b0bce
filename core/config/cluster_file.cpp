#include "core/config/cluster_file.h"

#include <fmt/core.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <fstream>

#include "core/config/home.h"
#include "core/config/host_id.h"
#include "core/os/files.h"
#include "core/os/process.h"

namespace troupe {
namespace {

std::string path_in(const std::string& home) { return home + "/cluster"; }

}  // namespace

bool ClusterFile::head_may_run() const { return host_id != troupe::host_id() || !has_exited(head_pid); }

Result<void> write_cluster_file(const std::string& home, const ClusterFile& file) {
  std::string former;
  for (const std::string& address : file.former) former += "former " + address + "\n";
  return replace_file(path_in(home), "address " + file.address + "\npid " + std::to_string(file.head_pid) +
                                         "\nhost " + file.host_id + "\nstate " + file.state + "\n" + former);
}

Result<ClusterFile> read_cluster_file(const std::string& home) {
  std::string path = path_in(home);
  std::ifstream in(path);
  if (!in) return Error(ErrorKind::not_found, fmt::format("cluster file {} not found", path));
  ClusterFile file;
  for (std::string line; std::getline(in, line);) {
    auto blank = line.find(' ');
    if (blank == line.npos) continue;
    std::string key = line.substr(0, blank), value = line.substr(blank + 1);
    if (key == "address") file.address = value;
    if (key == "host") file.host_id = value;
    if (key == "state") file.state = value;
    if (key == "former") file.former.push_back(value);
    if (key == "pid") std::from_chars(value.data(), value.data() + value.size(), file.head_pid);
  }
  if (file.address.empty() || file.head_pid <= 0) {
    return Error(ErrorKind::invalid_argument, fmt::format("the cluster file {} is corrupt; remove it", path));
  }
  return file;
}

void remove_cluster_file(const std::string& home, pid_t head_pid) {
  auto file = read_cluster_file(home);
  if (file && file->head_pid == head_pid) ::unlink(path_in(home).c_str());
}

}  // namespace troupe
