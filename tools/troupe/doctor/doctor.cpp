// troupe doctor
#include <fmt/core.h>
#include <troupe/errors.h>

#include <nlohmann/json.hpp>

#include "core/text/strings.h"
#include "gcs/head/user_wire.h"
#include "runtime/agent/job_owner.h"
#include "tools/client/table.h"
#include "tools/client/users.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/doctor/cluster_checks.h"

namespace troupe::tools {
namespace {

struct DoctorOptions {
  std::optional<std::string> head;
  bool cluster = false;
  bool network = false;
  bool json = false;
};

std::size_t count_results(const std::vector<CheckedPlace>& places, CheckResult::Status status) {
  std::size_t count = 0;
  for (const CheckedPlace& place : places) {
    for (const CheckResult& result : place.results) count += result.status == status ? 1 : 0;
  }
  return count;
}

void print_results(const std::vector<CheckedPlace>& places, bool is_cluster) {
  constexpr std::size_t kMaxLine = 2000;
  for (const CheckedPlace& place : places) {
    std::string title = is_cluster ? "cluster" : "this machine";
    fmt::print("{}:\n", place.node.empty() ? title : "node " + one_line(place.node));
    for (const CheckResult& result : place.results) {
      fmt::print("  {:<8} {:<16} {}\n", name_of(result.status), result.check,
                 one_line(result.detail, kMaxLine));
      if (!result.fix.empty()) fmt::print("  {:<8} {:<16} fix: {}\n", "", "", result.fix);
    }
  }
  fmt::print("{}, {}\n", count_of(count_results(places, CheckResult::Status::error), "error", "errors"),
             count_of(count_results(places, CheckResult::Status::warning), "warning", "warnings"));
}

void print_results_as_json(const std::vector<CheckedPlace>& places) {
  auto text_or_null = [](const std::string& text) {
    return text.empty() ? nlohmann::json() : nlohmann::json(text);
  };
  auto rows = nlohmann::json::array();
  for (const CheckedPlace& place : places) {
    for (const CheckResult& result : place.results)
      rows.push_back({{"node", text_or_null(place.node)},
                      {"check", result.check},
                      {"status", name_of(result.status)},
                      {"detail", result.detail},
                      {"fix", text_or_null(result.fix)}});
  }
  fmt::print("{}\n", text::dump_json(rows, 2));
}

constexpr const char* kIsolationFix =
    "run `troupe node` as root, with writable cgroups for cpu, memory and devices, and a --users-dir that "
    "all accounts can reach";

// It matters only to a cluster that has users.
CheckResult check_machine_isolation() {
  std::string problem = describe_isolation_problem();
  if (!problem.empty())
    return {"isolation", CheckResult::Status::skipped,
            "if you start a node agent here for a cluster with several users: " + problem};
  return {"isolation", CheckResult::Status::ok,
          "a node can run users' jobs as their Unix accounts, confined by cgroups"};
}

std::vector<CheckResult> check_cluster_security(const std::optional<std::string>& head) {
  HeadClient client(head);
  auto status = client.wait(client.admin().statusRequest().send());
  auto cluster = status.getCluster();
  if (cluster.getUsers() == 0) return {};
  std::vector<CheckResult> results;
  for (auto problem : cluster.getIsolationProblems())
    results.push_back({"isolation", CheckResult::Status::warning, problem, kIsolationFix});
  bool has_live_node = false;
  for (auto node : cluster.getNodes()) has_live_node = has_live_node || node.getAlive();
  if (!has_live_node) results.push_back({"isolation", CheckResult::Status::skipped, "no node is alive"});
  if (results.empty())
    results.push_back({"isolation", CheckResult::Status::ok,
                       "users' jobs run as their Unix accounts, confined by cgroups"});
  if (!cluster.getEncrypted())
    results.push_back({"tls", CheckResult::Status::warning,
                       "the cluster has users, and its connections are not encrypted",
                       "start the head with --tls"});
  return results;
}

std::map<std::string, std::string> accounts_of_users(const std::optional<std::string>& head) {
  HeadClient client(head);
  if (client.wait(client.admin().statusRequest().send()).getCluster().getUsers() == 0) return {};
  std::map<std::string, std::string> accounts;
  auto answer = client.wait(users_admin(client).listUsersRequest().send());
  for (auto entry : answer.getUsers()) {
    gcs::User user = gcs::read(entry);
    if (!user.is_revoked && user.role != gcs::Role::viewer && !user.account.empty())
      accounts[user.name] = user.account;
  }
  return accounts;
}

int run_doctor(const DoctorOptions& options) {
  bool is_cluster = options.cluster || options.network || options.head.has_value();
  std::vector<CheckedPlace> places;
  try {
    places = is_cluster ? check_cluster(options.head, options.network, accounts_of_users(options.head))
                        : std::vector<CheckedPlace>{{"", check_machine(gather_machine_info())}};
  } catch (const Failure& failure) {
    throw Failed(failure.error());
  }
  for (CheckResult& result :
       is_cluster ? check_cluster_security(options.head) : std::vector{check_machine_isolation()})
    places.back().results.push_back(std::move(result));
  if (options.json)
    print_results_as_json(places);
  else
    print_results(places, is_cluster);
  return count_results(places, CheckResult::Status::error) == 0 ? kOk : kFailed;
}

}  // namespace

Run add_doctor(App& app) {
  auto options = std::make_shared<DoctorOptions>();
  app.add_flag(
      "--cluster", options->cluster,
      "check every node and the connections between nodes, instead of this machine; --head implies it");
  app.add_flag(
      "--network", options->network,
      "also measure the bandwidth between pairs of nodes, to find a slow node or link; implies --cluster");
  app.add_flag("--json", options->json, "print the results as JSON");
  add_head_option(app, options->head);
  set_help(app, {.notes = {"The exit status is 1 if a check reports an error. Warnings do not change it."},
                 .examples = {"troupe doctor", "troupe doctor --cluster", "troupe doctor --network"}});
  return [options] { return run_doctor(*options); };
}

}  // namespace troupe::tools
