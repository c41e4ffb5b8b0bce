#include "gcs/head/node_files.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "core/config/kept_files.h"
#include "gcs/head/head_state.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {
namespace {

// A node that shares the head's home has its kept files in the same directory, so they need no copy.
std::string kept_on_head(const std::string& user) {
  auto directory = kept_files_directory();
  if (!directory) kj::throwFatalException(kj_exception(directory.error()));
  return user.empty() ? *directory : *directory + "/.users/" + user;
}

using Steps = std::vector<std::move_only_function<kj::Promise<void>()>>;

kj::Promise<void> run_in_turn(Steps steps) {
  if (steps.empty()) return kj::READY_NOW;
  auto done = steps.back()();
  steps.pop_back();
  return done.then([steps = std::move(steps)]() mutable { return run_in_turn(std::move(steps)); });
}

}  // namespace

kj::Promise<std::vector<KeptDirectory>> NodeFiles::ask_node(wire::Agent::Client agent,
                                                            const std::string& user, bool is_leaving) {
  auto request = agent.keptFilesRequest();
  request.setIsLeaving(is_leaving);
  request.initOwner().setUser(text(user));
  if (const User* known = head_.access().users().find(user))
    request.getOwner().setAccount(text(known->account));
  return request.send().then([](auto&& response) { return read_kept_directories(response.getDirectories()); },
                             [](kj::Exception&& failure) -> std::vector<KeptDirectory> {
                               // A node without this method keeps no files.
                               if (failure.getType() == kj::Exception::Type::UNIMPLEMENTED) return {};
                               kj::throwFatalException(kj::mv(failure));
                             });
}

kj::Promise<NodeFiles::Listing> NodeFiles::list_kept(const std::string& user) {
  constexpr auto kListTimeout = 20 * kj::SECONDS;
  auto listing = std::make_shared<Listing>();
  kj::Vector<kj::Promise<std::vector<KeptDirectory>>> answers;
  answers.add(serve_directories(thread_, kept_on_head(user), ""));
  for (const auto& [id, record] : head_.core().nodes()) {
    NodeOutbox* node = head_.node(id);
    if (node == nullptr) continue;
    auto note_problem = [listing, name = record.info.name](kj::Exception&& failure) {
      listing->problems.push_back(fmt::format("node {}: {}", name, error_of(failure).message));
      return std::vector<KeptDirectory>();
    };
    answers.add(
        head_.timer().timeoutAfter(kListTimeout, ask_node(node->agent(), user, false)).catch_(note_problem));
  }
  return kj::joinPromises(answers.releaseAsArray())
      .then([listing](kj::Array<std::vector<KeptDirectory>>&& all) {
        std::set<std::string> names;
        for (std::vector<KeptDirectory>& some : all) {
          for (KeptDirectory& one : some)
            if (names.insert(one.name).second) listing->directories.push_back(std::move(one));
        }
        return std::move(*listing);
      });
}

kj::Promise<void> NodeFiles::rescue_kept(wire::Agent::Client agent, const std::string& user) {
  const std::string parent = kept_on_head(user);
  return ask_node(kj::mv(agent), user, true).then([this, parent](std::vector<KeptDirectory>&& on_node) {
    auto listed = serve_directories(thread_, parent, "");
    return listed.then(
        [this, parent, on_node = std::move(on_node)](const std::vector<KeptDirectory>& on_head) mutable {
          std::set<std::string> present;
          for (const KeptDirectory& one : on_head) present.insert(one.name);
          Steps steps;
          for (KeptDirectory& one : on_node) {
            if (present.contains(one.name)) continue;
            steps.emplace_back([this, source = one.source, path = parent + "/" + one.name]() mutable {
              return receive_directory(thread_, source, path);
            });
          }
          return run_in_turn(std::move(steps));
        });
  });
}

kj::Promise<void> NodeFiles::rescue(NodeId node) {
  const ControlStore& core = head_.core();
  NodeOutbox* peer = head_.node(node);
  if (peer == nullptr) return kj_exception(Error(ErrorKind::unavailable, "it is not connected to the head"));
  wire::Agent::Client agent = peer->agent();
  const std::string name = core.node(node)->info.name;
  Steps steps;
  steps.emplace_back([this, agent]() mutable { return rescue_kept(agent, ""); });
  for (const auto& [user, record] : head_.access().users().all())
    if (user != kClusterUser)
      steps.emplace_back([this, agent, user]() mutable { return rescue_kept(agent, user); });
  for (const auto& [id, job] : core.batch().jobs()) {
    for (const JobAttempt& attempt : job.history) {
      for (std::uint32_t rank = 0; rank < attempt.tasks && rank < attempt.nodes.size(); ++rank) {
        TaskKey task{id, attempt.number, rank, attempt.started};
        if (attempt.nodes[rank] == name)
          steps.emplace_back([this, agent, task]() mutable { return logs_.copy_task(agent, task); });
      }
    }
  }
  // After a restart, the head does not know which of its programs have run on the node.
  for (const auto& [id, job] : core.jobs()) {
    if (job.ended && job.actors.empty() && job.ended_at + 1000 < core.node(node)->joined) continue;
    steps.emplace_back([this, agent, name, id]() mutable -> kj::Promise<void> {
      const JobRecord* program = head_.core().job(id);
      return program != nullptr ? logs_.copy_program(agent, name, *program) : kj::READY_NOW;
    });
  }
  return run_in_turn(std::move(steps)).then([this] { logs_.trim(); });
}

}  // namespace troupe::gcs
