// troupe durable list|export|restore|resume|delete
#include <fmt/core.h>

#include "core/os/files.h"
#include "runtime/durable/state_file.h"
#include "runtime/process/state_transfer.h"
#include "tools/client/table.h"
#include "tools/client/views.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"

namespace troupe::tools {
namespace {

struct DurableOptions {
  std::optional<std::string> head;
  std::string actor, file;
  bool json = false, discards = false;
};

// The head has a limit of five minutes for a restore.
constexpr auto kTransferTimeout = 6 * kj::MINUTES;

template <class Request>
auto send_for_actor(HeadClient& client, Request request, const DurableOptions& options,
                    kj::Duration timeout = HeadClient::kTimeout) {
  request.setTarget(options.actor);
  try {
    return client.wait(request.send(), timeout);
  } catch (const HeadFailed& failure) {
    if (failure.is_unimplemented) throw Failed("the head has a release before 0.4, which lacks this command");
    throw;
  }
}

std::string describe_journal(wire::ActorView::Reader actor) {
  auto durability = actor.getDurability();
  if (!actor.hasDurability()) return "";
  if (durability.getPlace() == wire::JournalPlace::STORE) return "store";
  if (durability.getPlace() == wire::JournalPlace::SHARED)
    return fmt::format("shared:{}", durability.getPath().cStr());
  return fmt::format("node:{}", actor.getJournalNode().cStr());
}

int list_durable(const DurableOptions& options) {
  HeadClient client(options.head);
  auto request = client.admin().actorsRequest();
  request.setOnlyDurable(true);
  auto answer = client.wait(request.send());
  auto rows = nlohmann::json::array();
  Table table({"ACTOR", "NAME", "CLASS", "STATE", "JOB", "JOURNAL", "NOTE"});
  for (auto actor : answer.getActors()) {
    auto state = actor.getState();
    if (!state.getDurable() || (state.getPhase() == wire::ActorPhase::DEAD && !state.getStopped())) continue;
    const char* phase = state.getStopped() ? "stopped" : phase_name(state.getPhase());
    nlohmann::json& row = rows.emplace_back(to_json(actor));
    row["state"] = phase;
    row["journal"] = describe_journal(actor);
    table.add({actor_id_text(actor), actor.getName().cStr(), state.getClassName().cStr(), phase,
               std::to_string(actor.getJob()), describe_journal(actor), actor_note(actor)});
  }
  if (options.json)
    print_json(rows);
  else
    fmt::print("{}", table.text());
  return kOk;
}

int export_durable(const DurableOptions& options) {
  HeadClient client(options.head);
  auto file = FileReplacement::begin(options.file);
  if (!file) throw Failed(file.error());
  auto answer = send_for_actor(client, client.admin().exportStateRequest(), options, kTransferTimeout);
  Bytes state = client.wait(read_state(answer.getSource()), kTransferTimeout);
  if (auto checked = decode_state_file(state); !checked)
    throw Failed("the exported state " + checked.error().message);
  if (auto written = file->append({reinterpret_cast<const char*>(state.data()), state.size()}); !written)
    throw Failed(written.error());
  if (auto written = file->commit(options.file); !written) throw Failed(written.error());
  fmt::print("exported {} to {} ({} bytes)\n", one_line(options.actor), options.file, state.size());
  return kOk;
}

int restore_durable(const DurableOptions& options) {
  auto content = read_file(options.file);
  if (!content) throw Failed(content.error());
  auto bytes = std::as_bytes(std::span(*content));
  if (auto checked = decode_state_file(bytes); !checked)
    throw Failed(options.file + " " + checked.error().message);
  HeadClient client(options.head);
  auto request = client.admin().restoreStateRequest();
  request.setSource(serve_state({bytes.begin(), bytes.end()}));
  request.initConsent().setDiscards(options.discards);
  send_for_actor(client, kj::mv(request), options, kTransferTimeout);
  fmt::print("restored {} from {}\n", one_line(options.actor), options.file);
  return kOk;
}

int resume_durable(const DurableOptions& options) {
  HeadClient client(options.head);
  send_for_actor(client, client.admin().resumeRequest(), options);
  fmt::print("{} is starting as a detached actor; `troupe durable list` shows its state\n",
             one_line(options.actor));
  return kOk;
}

int delete_durable(const DurableOptions& options) {
  HeadClient client(options.head);
  send_for_actor(client, client.admin().deleteStateRequest(), options);
  fmt::print("deleted {} and its state\n", one_line(options.actor));
  return kOk;
}

std::shared_ptr<DurableOptions> add_actor_options(App& app) {
  auto options = std::make_shared<DurableOptions>();
  app.add_option("ACTOR", options->actor, "ID or name of a durable actor")->required();
  add_head_option(app, options->head);
  return options;
}

Run add_durable_list(App& app) {
  auto options = std::make_shared<DurableOptions>();
  add_head_option(app, options->head);
  app.add_flag("--json", options->json, "print JSON");
  set_help(app, {.examples = {"troupe durable list"}});
  return [options] { return list_durable(*options); };
}

Run add_durable_export(App& app) {
  auto options = add_actor_options(app);
  app.add_option("FILE", options->file, "file to write")->required();
  set_help(app, {.notes = {"The file includes every call that was acknowledged before the command started."},
                 .examples = {"troupe durable export account account.state"}});
  return [options] { return export_durable(*options); };
}

Run add_durable_restore(App& app) {
  auto options = add_actor_options(app);
  app.add_option("FILE", options->file, "file that `troupe durable export` wrote")->required();
  app.add_flag("--discard-unread-state", options->discards,
               "allow the actor's build to load only a part of the file");
  set_help(
      app,
      {.notes = {"The actor must exist and be of the same class. On a new cluster, run its program first.",
                 "If its build cannot load the file, the actor keeps its state."},
       .examples = {"troupe durable restore account account.state"}});
  return [options] { return restore_durable(*options); };
}

Run add_durable_resume(App& app) {
  auto options = add_actor_options(app);
  set_help(app, {.examples = {"troupe durable resume account"}});
  return [options] { return resume_durable(*options); };
}

Run add_durable_delete(App& app) {
  auto options = add_actor_options(app);
  set_help(app, {.examples = {"troupe durable delete account"}});
  return [options] { return delete_durable(*options); };
}

}  // namespace

Run add_durable(App& app) {
  constexpr Command kCommands[] = {
      {"list", "list the durable actors, including stopped ones whose state is kept", add_durable_list},
      {"export", "write the state of a durable actor to a file", add_durable_export},
      {"restore", "replace the state of a durable actor with that in a file", add_durable_restore},
      {"resume", "run a stopped durable actor again, with the build that ran it last", add_durable_resume},
      {"delete", "terminate a durable actor and delete its state", add_durable_delete},
  };
  set_help(app, {.examples = {"troupe durable list", "troupe durable export account account.state"}});
  return add_command_group(app, kCommands);
}

}  // namespace troupe::tools
