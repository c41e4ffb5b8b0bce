// troupe durable list|export|restore|resume|delete|retry|discard
#include <fmt/core.h>

#include <deque>
#include <filesystem>

#include "actors/support/checked.h"
#include "core/cluster/flat_message.h"
#include "core/control/state_transfer.h"
#include "core/os/files.h"
#include "runtime/durable/state_file.h"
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
auto send_for_actor(HeadClient& client, Request request, const std::string& actor,
                    kj::Duration timeout = HeadClient::kTimeout) {
  request.setTarget(actor);
  return client.wait(request.send(), timeout);
}

std::string describe_journal(wire::ActorView::Reader actor) {
  auto durability = actor.getDurability();
  if (!actor.hasDurability()) return "";
  if (durability.getPlace() == wire::JournalPlace::STORE) return "store";
  if (durability.getPlace() == wire::JournalPlace::SHARED)
    return fmt::format("shared:{}", durability.getPath().cStr());
  return fmt::format("node:{}", actor.getJournalNode().cStr());
}

capnp::Response<wire::Admin::ActorsResults> durable_actors(HeadClient& client) {
  auto request = client.admin().actorsRequest();
  request.setOnlyDurable(true);
  return client.wait(request.send());
}

// Returns the IDs of a keyed service's partitions if `target` is its name, and otherwise nothing.
std::vector<std::string> partitions_of(HeadClient& client, const std::string& target) {
  std::vector<std::string> partitions;
  auto answer = durable_actors(client);
  for (auto actor : answer.getActors()) {
    bool is_outdated = actor.getState().getStopped() && !partitions.empty();  // A running actor has the name.
    if (actor.getName() != target.c_str() || is_outdated) continue;
    partitions.clear();
    for (std::uint16_t i = 0; i < actor.getState().getPartitions(); ++i)
      partitions.push_back(to_string(ActorId{actor.getState().getActor() + i}));
    if (!actor.getState().getStopped()) break;
  }
  return partitions;
}

int list_durable(const DurableOptions& options) {
  HeadClient client(options.head);
  auto answer = durable_actors(client);
  auto rows = nlohmann::json::array();
  Table table({"ACTOR", "NAME", "CLASS", "STATE", "JOB", "JOURNAL", "NOTE"});
  for (auto actor : answer.getActors()) {
    auto state = actor.getState();
    if (!state.getDurable() || (state.getPhase() == wire::ActorPhase::DEAD && !state.getStopped())) continue;
    const char* phase = state.getStopped() ? "stopped" : phase_name(state.getPhase());
    nlohmann::json& row = rows.emplace_back(to_json(actor));
    row["state"] = phase;
    row["journal"] = describe_journal(actor);
    row["kept_messages"] = actor.getKeptMessages();
    std::string name = actor.getName().cStr();
    if (auto keys = actor.getPartitioning(); keys.getCount() > 0) {
      row["service"] = keys.getService().cStr();
      row["partition"] = keys.getIndex();
      name =
          fmt::format("{} (partition {} of {})", keys.getService().cStr(), keys.getIndex(), keys.getCount());
    }
    std::string note = actor_note(actor);
    if (actor.getKeptMessages() > 0) {
      row["why_kept"] = actor.getWhyKept().cStr();
      note = fmt::format("keeps {}, because {}", count_of(actor.getKeptMessages(), "message", "messages"),
                         one_line(actor.getWhyKept().cStr()));
    }
    table.add({actor_id_text(actor), name, state.getClassName().cStr(), phase, std::to_string(actor.getJob()),
               describe_journal(actor), note});
  }
  if (options.json)
    print_json(rows);
  else
    fmt::print("{}", table.text());
  return kOk;
}

std::string_view as_text(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

int export_durable(const DurableOptions& options) {
  HeadClient client(options.head);
  FileReplacement file = checked(FileReplacement::begin(options.file));
  auto answer =
      send_for_actor(client, client.admin().exportServiceRequest(), options.actor, kTransferTimeout);
  ServiceFile service{answer.getCluster().cStr()};
  std::deque<std::pair<std::string, Bytes>> parts;
  for (auto actor : answer.getActors()) {
    const auto& [spec, state] = parts.emplace_back(
        flatten_message(actor.getSpec()), client.wait(read_state(actor.getState()), kTransferTimeout));
    service.actors.push_back({std::as_bytes(std::span(spec)), state});
  }
  const Bytes content = encode_service_file(service);
  if (auto read = decode_service_file(content); !read)
    throw Failed("the exported state " + read.error().message);
  checked(file.append(as_text(content)));
  checked(file.commit(options.file));
  fmt::print("exported {} to {} ({}, {} bytes)\n", one_line(options.actor), options.file,
             count_of(parts.size(), "actor", "actors"), content.size());
  return kOk;
}

// Release 0.5 exported a keyed service as a directory, with a file for each partition.
std::vector<std::string> files_of_export(const std::string& path, std::size_t partitions) {
  if (std::error_code unknown; !std::filesystem::is_directory(path, unknown)) return {path};
  if (partitions == 0)
    throw Failed(
        fmt::format("{} is a directory, which only the name of a service with keys can restore", path));
  std::vector<std::string> files;
  files.reserve(partitions);
  for (std::size_t i = 0; i < partitions; ++i)
    files.push_back(fmt::format("{}/partition-{}-of-{}.state", path, i, partitions));
  return files;
}

int restore_durable(const DurableOptions& options) {
  HeadClient client(options.head);
  const std::size_t partitions = partitions_of(client, options.actor).size();
  auto contents = std::make_shared<std::deque<std::string>>();
  ServiceFile service;
  for (const std::string& path : files_of_export(options.file, partitions)) {
    auto part =
        decode_service_file(std::as_bytes(std::span(contents->emplace_back(checked(read_file(path))))));
    if (!part) throw Failed(path + " " + part.error().message);
    service.cluster = part->cluster;
    service.actors.append_range(part->actors);
  }
  if (service.actors.size() < partitions) {
    throw Failed(fmt::format("{} has {} partitions, and {} has only {}", one_line(options.actor), partitions,
                             options.file, count_of(service.actors.size(), "state", "states")));
  }
  auto request = client.admin().restoreServiceRequest();
  request.setCluster(std::string(service.cluster).c_str());
  request.initConsent().setDiscards(options.discards);
  auto actors = request.initActors(static_cast<unsigned>(service.actors.size()));
  for (unsigned i = 0; i < actors.size(); ++i) {
    const auto& [spec, state] = service.actors[i];
    if (!spec.empty())
      read_flat_message<wire::ActorSpec>(as_text(spec), [&](auto read) { actors[i].setSpec(read); });
    actors[i].setState(serve_state(state, contents));
  }
  auto answer = send_for_actor(client, kj::mv(request), options.actor, kTransferTimeout);
  fmt::print("restored {} from {}{}{}\n", one_line(options.actor), options.file,
             answer.getNote().size() > 0 ? "; " : "", answer.getNote().cStr());
  return kOk;
}

int settle_messages(const DurableOptions& options, bool discards) {
  HeadClient client(options.head);
  std::vector<std::string> actors = partitions_of(client, options.actor);
  if (actors.empty()) actors.push_back(options.actor);
  for (const std::string& actor : actors) {
    auto request = client.admin().settleMessagesRequest();
    request.setDiscards(discards);
    send_for_actor(client, kj::mv(request), actor, kTransferTimeout);
  }
  fmt::print(
      "{} {}\n", one_line(options.actor),
      discards ? "discards the messages that their receivers cannot take" : "sends its kept messages again");
  return kOk;
}

int resume_durable(const DurableOptions& options) {
  HeadClient client(options.head);
  send_for_actor(client, client.admin().resumeRequest(), options.actor);
  fmt::print("{} is starting as a detached actor; `troupe durable list` shows its state\n",
             one_line(options.actor));
  return kOk;
}

int delete_durable(const DurableOptions& options) {
  HeadClient client(options.head);
  send_for_actor(client, client.admin().deleteStateRequest(), options.actor);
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
  app.add_option("FILE", options->file, "file to write or replace")->required();
  set_help(app,
           {.notes = {"The file has the actor with all of its keys and durable children, as of one moment.",
                      "It includes every call that was acknowledged before the command started."},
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
                 "Children that were deleted since the export return, and those that were spawned since are "
                 "deleted.",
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

Run add_durable_retry(App& app) {
  auto options = add_actor_options(app);
  set_help(
      app,
      {.notes = {"Messages that only wait for an upgrade of their receiver are sent again by themselves."},
       .examples = {"troupe durable retry account"}});
  return [options] { return settle_messages(*options, false); };
}

Run add_durable_discard(App& app) {
  auto options = add_actor_options(app);
  set_help(app, {.notes = {"`troupe durable list` shows which actors keep messages, and why."},
                 .examples = {"troupe durable discard account"}});
  return [options] { return settle_messages(*options, true); };
}

}  // namespace

Run add_durable(App& app) {
  constexpr Command kCommands[] = {
      {"list", "list the durable actors, including stopped ones whose state is kept", add_durable_list},
      {"export", "write the state of a durable actor and its children to a file", add_durable_export},
      {"restore", "replace the state of a durable actor and its children with that in a file",
       add_durable_restore},
      {"resume", "run a stopped durable actor again, with the build that ran it last", add_durable_resume},
      {"delete", "terminate a durable actor and delete its state", add_durable_delete},
      {"retry", "send the undelivered messages that a durable actor keeps again", add_durable_retry},
      {"discard", "discard the undelivered messages that a durable actor keeps", add_durable_discard},
  };
  set_help(app, {.examples = {"troupe durable list", "troupe durable export account account.state"}});
  return add_command_group(app, kCommands);
}

}  // namespace troupe::tools
