// troupe user add, list, whoami, update, rotate, revoke, share, unshare
#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <nlohmann/json.hpp>

#include "actors/jobs/queries.h"
#include "core/text/strings.h"
#include "gcs/head/user_wire.h"
#include "tools/client/table.h"
#include "tools/client/users.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"

namespace troupe::tools {
namespace {

struct UserOptions {
  std::optional<std::string> head;
  std::string name;
  std::string role;
  std::string account;
  std::optional<std::chrono::milliseconds> grace;
  std::optional<std::string> job;
  bool allows_calls = false;
  bool json = false;
};

wire::Role role_named(const std::string& name) {
  if (name == "administrator") return wire::Role::ADMINISTRATOR;
  return name == "viewer" ? wire::Role::VIEWER : wire::Role::USER;
}

std::string user_as_json(const gcs::User& user) {
  using nlohmann::ordered_json;
  ordered_json shares = ordered_json::array();
  for (const gcs::Share& share : user.shares)
    shares.push_back({{"user", share.user},
                      {"job", share.job ? ordered_json(share.job.value) : nullptr},
                      {"calls", share.allows_calls}});
  ordered_json fields = {{"name", user.name},
                         {"role", gcs::to_string(user.role)},
                         {"account", user.account.empty() ? nullptr : ordered_json(user.account)},
                         {"revoked", user.is_revoked},
                         {"shares", shares}};
  return text::dump_json(fields);
}

std::string describe_shares(const gcs::User& user) {
  std::vector<std::string> shares;
  shares.reserve(user.shares.size());
  for (const gcs::Share& share : user.shares)
    shares.push_back(fmt::format("{} with {}{}", share.job ? "job " + to_string(share.job) : "all jobs",
                                 share.user, share.allows_calls ? " (calls)" : ""));
  return fmt::format("{}", fmt::join(shares, ", "));
}

// The token is alone on standard output, so that it can be redirected to a file.
void print_token(const std::string& name, capnp::Text::Reader token) {
  if (std::printf("%s\n", token.cStr()) < 0 || std::fflush(stdout) != 0) {
    Error error = system_error(errno, "cannot write the new token");
    error.message += fmt::format("; an administrator can issue another with `troupe user rotate {}`", name);
    throw Failed(error);
  }
  fmt::print(stderr,
             "This is the token of {}, and it is shown only once. Set TROUPE_TOKEN to it, or save it as "
             "~/.troupe/token with mode 600.\n",
             name);
}

// Only the spelling is compared, because the head's machine may not know the nodes' accounts.
void warn_about_shared_account(HeadClient& client, const std::string& name) {
  auto answer = client.wait(users_admin(client).listUsersRequest().send());
  std::map<std::string, std::string> accounts;
  for (auto entry : answer.getUsers()) {
    gcs::User user = gcs::read(entry);
    accounts[user.name] = user.account.substr(0, user.account.find(':'));
  }
  std::string own = accounts[name];
  for (const auto& [other, account] : accounts) {
    if (other != name && account == own)
      fmt::print(stderr,
                 "warning: {} and {} have the same Unix account, {}, so their jobs can read each other's "
                 "files and tokens\n",
                 name, other, own);
  }
}

int create_user(const UserOptions& options) {
  HeadClient client(options.head);
  auto request = users_admin(client).addUserRequest();
  gcs::write(request.initUser(), {options.name, gcs::read(role_named(options.role)), options.account});
  print_token(options.name, client.wait(request.send()).getToken());
  warn_about_shared_account(client, options.name);
  auto status = client.wait(client.admin().statusRequest().send());
  for (auto problem : status.getCluster().getIsolationProblems())
    fmt::print(stderr, "warning: {}\n", one_line(problem, 1000));
  return kOk;
}

int list_users(const UserOptions& options) {
  HeadClient client(options.head);
  auto answer = client.wait(users_admin(client).listUsersRequest().send());
  Table table({"USER", "ROLE", "ACCOUNT", "TOKEN", "SHARES"});
  for (auto entry : answer.getUsers()) {
    gcs::User user = gcs::read(entry);
    if (options.json) fmt::print("{}\n", user_as_json(user));
    const char* token = user.is_revoked ? "revoked" : "active";
    table.add({user.name, gcs::to_string(user.role), user.account.empty() ? "-" : user.account,
               user.name == kClusterUser ? "cluster token" : token, describe_shares(user)});
  }
  if (!options.json) fmt::print("{}", table.text());
  return kOk;
}

int show_own_user(const UserOptions& options) {
  HeadClient client(options.head);
  auto answer = client.wait(users_admin(client).whoAmIRequest().send());
  gcs::User user = gcs::read(answer.getUser());
  if (options.json)
    fmt::print("{}\n", user_as_json(user));
  else
    fmt::print("{} ({}){}\n", user.name, gcs::to_string(user.role),
               answer.getJob() != 0 ? fmt::format(", with the token of job {}", answer.getJob()) : "");
  return kOk;
}

void warn_about_jobs_of_viewer(HeadClient& client, const std::string& name) {
  std::size_t count =
      jobs::count_jobs(client, {.states = {JobState::waiting, JobState::running}, .user = name});
  if (count == 0) return;
  fmt::print(stderr, "warning: {0} has {1}, which will still run; see `troupe job stop --user {0}`\n", name,
             count_of(count, "unfinished job", "unfinished jobs"));
}

int update_user(const UserOptions& options) {
  if (options.role.empty() && options.account.empty()) throw UsageError("specify --role or --account");
  HeadClient client(options.head);
  auto request = users_admin(client).updateUserRequest();
  request.setName(options.name);
  request.setChangesRole(!options.role.empty());
  request.setRole(role_named(options.role));
  request.setAccount(options.account);
  gcs::User user = gcs::read(client.wait(request.send()).getUser());
  fmt::print("{} has the role {} and the account {}\n", user.name, gcs::to_string(user.role), user.account);
  if (!options.account.empty()) warn_about_shared_account(client, options.name);
  if (!options.role.empty() && user.role == gcs::Role::viewer) warn_about_jobs_of_viewer(client, user.name);
  return kOk;
}

int rotate_token(const UserOptions& options) {
  HeadClient client(options.head);
  auto request = users_admin(client).rotateTokenRequest();
  request.setName(options.name);
  std::int64_t grace_ms = options.grace ? options.grace->count() : 0;
  request.setGraceMs(grace_ms);
  print_token(options.name, client.wait(request.send()).getToken());
  if (grace_ms > 0)
    fmt::print(
        stderr,
        "The grace period covers only the token that was just replaced, and only if it was not revoked. "
        "Any older token is now invalid.\n");
  return kOk;
}

int revoke_user(const UserOptions& options) {
  HeadClient client(options.head);
  auto request = users_admin(client).revokeUserRequest();
  request.setName(options.name);
  auto answer = client.wait(request.send());
  fmt::print("revoked {} and stopped {}\n", options.name, count_of(answer.getJobs().size(), "job", "jobs"));
  return kOk;
}

int change_share(const UserOptions& options, bool removes) {
  HeadClient client(options.head);
  JobId job;
  if (options.job) {
    jobs::JobName name = jobs::parse_job_names({*options.job}, "--job").front();
    // A number may also be that of a program, which is not in the table of batch jobs.
    job = {name.index ? jobs::resolve_job(client, name) : name.id};
  }
  auto request = users_admin(client).shareRequest();
  request.setRemoves(removes);
  auto share = request.initShare();
  share.setUser(options.name);
  share.setJob(job.value);
  share.setAllowsCalls(options.allows_calls);
  auto answer = client.wait(request.send());
  fmt::print("{} {} with {}{}\n", removes ? "stopped sharing" : "shared",
             job ? "job " + to_string(job) : "all your jobs", options.name,
             options.allows_calls ? ", including calls to the actors" : "");
  if (answer.getKeepsAccess())
    fmt::print(stderr, "warning: {} still has access through another share; see `troupe user list`\n",
               options.name);
  return kOk;
}

std::shared_ptr<UserOptions> add_user_options(App& app, const char* name_help) {
  auto options = std::make_shared<UserOptions>();
  add_head_option(app, options->head);
  if (name_help != nullptr)
    app.add_option("NAME", options->name, name_help)->required();
  else
    app.add_flag("--json", options->json, "print one JSON object per user");
  return options;
}

void add_role_options(App& app, UserOptions& options, bool is_new) {
  limit_to(
      add_value(app, options.role, {"--role", "ROLE", "role of the user", is_new ? "user" : "unchanged"}),
      {"administrator", "user", "viewer"});
  add_value(app, options.account,
            {"--account", "ACCOUNT", "Unix account of the user's jobs, as NAME, UID or UID:GID",
             is_new ? "the user's name" : "unchanged"});
}

// An empty value or 0 would otherwise share all jobs.
void add_shared_job_option(App& app, UserOptions& options) {
  auto check = [](const std::string& value) -> std::string {
    std::optional<jobs::JobName> name = jobs::try_parse_job_name(value);
    return name && name->id != 0
               ? ""
               : fmt::format("expected a job number, such as 12 or 12_3, got \"{}\"", value);
  };
  add_value(app, options.job, {"--job", "ID", "job or array", "all your jobs"})->check(check);
}

Run add_user_add(App& app) {
  auto options = add_user_options(app, "name of the new user");
  add_role_options(app, *options, true);
  set_help(app, {.examples = {"troupe user add alice", "troupe user add grafana --role viewer"}});
  return [options] { return create_user(*options); };
}

Run add_user_list(App& app) {
  auto options = add_user_options(app, nullptr);
  set_help(app, {.examples = {"troupe user list"}});
  return [options] { return list_users(*options); };
}

Run add_user_whoami(App& app) {
  auto options = add_user_options(app, nullptr);
  set_help(app, {.examples = {"troupe user whoami"}});
  return [options] { return show_own_user(*options); };
}

Run add_user_update(App& app) {
  auto options = add_user_options(app, "name of the user");
  add_role_options(app, *options, false);
  set_help(app, {.examples = {"troupe user update alice --role administrator"}});
  return [options] { return update_user(*options); };
}

Run add_user_rotate(App& app) {
  auto options = add_user_options(app, "name of the user");
  add_duration(app, options->grace,
               {"--grace-period", "DURATION", "time for which the old token stays valid", "0s"},
               {.max = std::chrono::days(90)});
  set_help(
      app,
      {.notes =
           {"Batch jobs and detached actors keep running. Programs and shells that use the old token fail.",
            "This also restores a revoked user."},
       .examples = {"troupe user rotate alice --grace-period 24h"}});
  return [options] { return rotate_token(*options); };
}

Run add_user_revoke(App& app) {
  auto options = add_user_options(app, "name of the user");
  set_help(app, {.notes = {"To replace a token and keep the jobs running, use `troupe user rotate`."},
                 .examples = {"troupe user revoke alice"}});
  return [options] { return revoke_user(*options); };
}

Run add_user_share(App& app) {
  auto options = add_user_options(app, "user who gets access, or everyone");
  add_shared_job_option(app, *options);
  app.add_flag("--calls", options->allows_calls, "also allow calls to the actors");
  set_help(app, {.examples = {"troupe user share bob --job 12", "troupe user share everyone"}});
  return [options] { return change_share(*options, false); };
}

Run add_user_unshare(App& app) {
  auto options = add_user_options(app, "user who loses access, or everyone");
  add_shared_job_option(app, *options);
  set_help(app, {.examples = {"troupe user unshare bob"}});
  return [options] { return change_share(*options, true); };
}

}  // namespace

Run add_user(App& app) {
  static constexpr Command kCommands[] = {
      {"add", "add a user and print their token", add_user_add},
      {"list", "list the users and what they share", add_user_list},
      {"whoami", "show whose token this command uses", add_user_whoami},
      {"update", "change the role or the Unix account of a user", add_user_update},
      {"rotate", "replace the token of a user and print the new token", add_user_rotate},
      {"revoke", "invalidate the tokens of a user and stop their jobs", add_user_revoke},
      {"share", "let another user read your jobs and logs, or call your actors", add_user_share},
      {"unshare", "stop sharing jobs with a user", add_user_unshare},
  };
  set_help(app, {.examples = {"troupe user add alice", "troupe user share bob --job 12"}});
  return add_command_group(app, kCommands);
}

}  // namespace troupe::tools
