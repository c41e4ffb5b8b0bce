#include "runtime/worker/actor_variables.h"

#include <fmt/core.h>

#include <algorithm>
#include <mutex>
#include <utility>

#include "core/os/process.h"
#include "core/text/strings.h"
#include "runtime/environment/description.h"
#include "runtime/worker/worker_start.h"

namespace troupe {
namespace {

constexpr std::size_t kMaxVariableBytes = 32 << 10;  // They must fit into a message to the zygote.
constexpr std::size_t kVariableOverhead = 8;

struct OwnVariables {
  std::mutex mutex;
  std::vector<std::string> entries;
};

OwnVariables& own_variables() {
  static auto* const own = new OwnVariables;  // Threads may outlive main.
  return *own;
}

bool is_set_by_node(std::string_view name) {
  return std::ranges::any_of(kDescriptionVariables, [name](const char* one) { return name == one; }) ||
         text::is_one_of(
             name, {kRoleVariable, kWorkerVariable, kZygoteVariable, kLauncherVariable, kPackagesPathVariable,
                    "TROUPE_HEAD", "TROUPE_TOKEN", "TROUPE_PROCESS", "CUDA_DEVICE_ORDER", "NCCL_HOSTID"});
}

Result<void> put_variable(std::vector<std::string>& variables, std::string_view name,
                          std::string_view value) {
  std::vector<std::string> changed = variables;
  replace_variable(changed, name, value);
  std::size_t bytes = 0;
  for (const std::string& entry : changed) bytes += entry.size() + kVariableOverhead;
  if (bytes > kMaxVariableBytes) {
    return Error(
        ErrorKind::invalid_argument,
        fmt::format("the variables of an actor or function must have at most {} bytes, got {} with {}",
                    kMaxVariableBytes, bytes, name));
  }
  std::ranges::sort(changed);
  variables = std::move(changed);
  return {};
}

}  // namespace

Result<void> check_variable(std::string_view name, std::string_view value) {
  auto refuse = [](std::string message) { return Error(ErrorKind::invalid_argument, std::move(message)); };
  if (std::size_t at = name.find_first_of(std::string_view("=\0", 2)); name.empty() || at != name.npos) {
    return refuse(fmt::format("the name of a variable must not be empty or contain '=' or NUL, got '{}'",
                              text::one_line(std::string(name.substr(0, name.empty() ? 0 : at + 1)))));
  }
  if (value.find('\0') != value.npos)
    return refuse(fmt::format("the value of the variable {} must not contain NUL", name));
  if (name == kDevicesVariable)
    return refuse("the variable CUDA_VISIBLE_DEVICES is set by the node; reserve GPUs with the option gpus");
  if (is_set_by_node(name)) return refuse(fmt::format("the variable {} is set by the node; remove it", name));
  return {};
}

Result<void> set_actor_variable(std::vector<std::string>& variables, std::string_view name,
                                std::string_view value) {
  if (auto checked = check_variable(name, value); !checked) return checked;
  return put_variable(variables, name, value);
}

void set_own_variables(std::vector<std::string> variables) {
  for (const char* name : {kDevicesVariable, kPreloadVariable}) erase_variable(variables, name);
  std::lock_guard lock(own_variables().mutex);
  own_variables().entries = std::move(variables);
}

Result<std::vector<std::string>> variables_of_child(const std::vector<std::string>& more) {
  std::lock_guard lock(own_variables().mutex);
  std::vector<std::string> all = own_variables().entries;
  if (all.empty()) return more;
  for (std::string_view entry : more) {
    std::size_t equals = entry.find('=');
    if (auto put = put_variable(all, entry.substr(0, equals), entry.substr(equals + 1)); !put)
      return put.error();
  }
  return all;
}

bool has_own_variables(const std::vector<std::string>& variables) {
  if (variables.empty()) return true;
  std::lock_guard lock(own_variables().mutex);
  return std::ranges::includes(own_variables().entries, variables);
}

}  // namespace troupe
