// troupe audit
#include <fmt/core.h>

#include <nlohmann/json.hpp>

#include "core/text/local_time.h"
#include "gcs/access/audit_log.h"
#include "tools/client/table.h"
#include "tools/client/users.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"

namespace troupe::tools {
namespace {

struct AuditOptions {
  std::optional<std::string> head;
  std::string user;
  std::uint32_t limit = 100;
  bool json = false;
};

std::vector<std::string> audit_row(const nlohmann::json& entry) {
  std::string time = text::format_local_time(entry.value("time", std::int64_t{0}) / 1000);
  std::string user = entry.value("user", "");
  if (auto job = entry.value("from_job", nlohmann::json()); !job.is_null()) user += " in job " + job.dump();
  return {time, user, entry.value("action", "") + (entry.value("denied", false) ? " (denied)" : ""),
          entry.value("target", ""), entry.value("detail", "")};
}

int show_audit_log(const AuditOptions& options) {
  HeadClient client(options.head);
  auto request = users_admin(client).auditLogRequest();
  request.setUser(options.user);
  request.setLimit(options.limit);
  auto answer = client.wait(request.send());
  Table table({"TIME", "USER", "ACTION", "TARGET", "DETAIL"});
  for (auto line : answer.getEntries()) {
    if (options.json)
      fmt::print("{}\n", line.cStr());
    else
      table.add(audit_row(nlohmann::json::parse(line.cStr())));
  }
  if (!options.json) fmt::print("{}", table.text());
  if (answer.getEntries().size() == options.limit)
    fmt::print(stderr,
               "troupe audit: showing the latest {} entries; raise --limit, or read audit.jsonl in the "
               "head's state directory\n",
               options.limit);
  return kOk;
}

}  // namespace

Run add_audit(App& app) {
  auto options = std::make_shared<AuditOptions>();
  add_head_option(app, options->head);
  add_value(app, options->user, {"--user", "NAME", "user whose actions are shown", "all users"});
  add_integer(app, options->limit, {"--limit", "N", "maximum number of entries, counted from the latest"}, 1,
              gcs::AuditLog::kMaxRecent);
  app.add_flag("--json", options->json, "print one JSON object per entry");
  set_help(app, {.notes = {"Only administrators see the actions of other users.",
                           "After the head restarts, entries in rotated files are not shown."},
                 .examples = {"troupe audit", "troupe audit --user alice --json"}});
  return [options] { return show_audit_log(*options); };
}

}  // namespace troupe::tools
