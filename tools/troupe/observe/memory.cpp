// troupe memory: what the nodes' object stores use.
#include <fmt/core.h>

#include <array>
#include <cstdio>

#include "core/text/units.h"
#include "tools/client/store_clients.h"
#include "tools/client/table.h"
#include "tools/client/views.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"

namespace troupe::tools {
namespace {

struct Options {
  std::optional<std::string> head;
  bool json = false;
};

std::string bytes(std::uint64_t n) { return n == 0 ? "0" : text::format_size(static_cast<double>(n)); }

nlohmann::json users_of(HeadClient& head, StoreClient& store) {
  auto read = [](capnp::Response<wire::OtherStore::UsersResults>&& reply) {
    constexpr std::array kRoles{"pins", "runs_task", "awaits_admission", "awaits_arguments", "awaits_room"};
    auto users = nlohmann::json::array();
    for (auto user : reply.getUsers()) {
      auto role = static_cast<std::size_t>(user.getRole());
      if (role >= kRoles.size()) continue;
      users.push_back({{"role", kRoles.at(role)},
                       {"pid", user.getPid()},
                       {"bytes", user.getBytes()},
                       {"task", user.getTask().cStr()},
                       {"age_ms", user.getAgeMs()},
                       {"task_budget", reply.getTaskBudget()}});
    }
    return users;
  };
  return head.wait(store.peer.usersRequest().send().then(
      kj::mv(read), [](kj::Exception&&) { return nlohmann::json::array(); }));
}

std::string describe_user(const nlohmann::json& user) {
  std::string role = user["role"];
  std::string size = bytes(user["bytes"]);
  std::string task = one_line(user["task"].get<std::string>(), 200);
  std::uint64_t seconds = user["age_ms"].get<std::uint64_t>() / 1000;
  if (role == "pins") return fmt::format("pins {}, which it is reading", size);
  if (role == "awaits_room") return fmt::format("waits for {} of free memory", size);
  if (role == "runs_task") return fmt::format("runs {} with {} of arguments", task, size);
  if (role == "awaits_arguments")
    return fmt::format("{} has waited {} s for {} of arguments to be fetched or restored", task, seconds,
                       size);
  return fmt::format(
      "{} has waited {} s: its {} of arguments do not fit beside those of running tasks, which may have {}",
      task, seconds, size, bytes(user["task_budget"]));
}

int memory(const Options& options) {
  HeadClient head(options.head);
  std::vector<std::string> missing;
  auto stores = object_stores(head, missing);
  auto json = nlohmann::json::array();
  Table table({"NODE", "NAME", "USED/MEMORY", "PINNED", "RESERVED", "OBJECTS", "SPILLED/DISK", "SPILLS",
               "RESTORES", "PROCESSES", "WAITING"});
  Table users_table({"NODE", "PID", "USE"});
  bool has_users = false;
  for (auto& store : stores) {
    nlohmann::json users = users_of(head, store);
    for (const auto& user : users) {
      std::int32_t pid = user["pid"];
      users_table.add({store.name, pid == 0 ? "agent" : std::to_string(pid), describe_user(user)});
      has_users = true;
    }
    auto answer = head.wait(store.peer.memoryRequest().send());
    auto one = answer.getMemory();
    json.push_back({{"node", one.getNode()},
                    {"name", one.getName().cStr()},
                    {"capacity", one.getCapacity()},
                    {"used", one.getUsed()},
                    {"pinned", one.getPinned()},
                    {"reserved", one.getBlank()},
                    {"touched", one.getTouched()},
                    {"objects", one.getObjects()},
                    {"spilled", one.getSpilled()},
                    {"spilled_objects", one.getSpilledObjects()},
                    {"disk_limit", one.getDiskLimit()},
                    {"spills", one.getSpills()},
                    {"restores", one.getRestores()},
                    {"processes", one.getProcesses()},
                    {"waiting", one.getWaiting()},
                    {"users", users}});
    table.add({std::to_string(one.getNode()), one.getName().cStr(),
               bytes(one.getUsed()) + "/" + bytes(one.getCapacity()), bytes(one.getPinned()),
               bytes(one.getBlank()), std::to_string(one.getObjects()),
               bytes(one.getSpilled()) + "/" + bytes(one.getDiskLimit()), std::to_string(one.getSpills()),
               std::to_string(one.getRestores()), std::to_string(one.getProcesses()),
               std::to_string(one.getWaiting())});
  }
  if (options.json)
    print_json(json);
  else
    std::fputs((table.text() + (has_users ? "\n" + users_table.text() : "")).c_str(), stdout);
  for (const auto& one : missing)
    std::fprintf(stderr, "troupe memory: no response from %s\n", one_line(one, 1000).c_str());
  return missing.empty() ? kOk : kFailed;
}

}  // namespace

Run add_memory(App& app) {
  auto options = std::make_shared<Options>();
  add_head_option(app, options->head);
  app.add_flag("--json", options->json, "print JSON, with sizes in bytes");
  set_help(app, {.examples = {"troupe memory"}});
  return [options] { return memory(*options); };
}

}  // namespace troupe::tools
