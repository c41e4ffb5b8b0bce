// Serves attached commands, and keeps those with a session ID while their client reconnects.
//
// A client that closes its connection has usually been killed, so its command ends after a few seconds. After
// the loss of the head, or of a client that had fallen silent, the command waits for as long as a client
// tries.
//
// Owner: TaskHost. Thread: the control thread. Capabilities may outlive this object.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "core/protocol/jobs.capnp.h"
#include "runtime/agent/tasks/attached_process.h"

namespace troupe::node_tasks {

struct AttachedSession;

class AttachedSessions {
 public:
  // In both, `head` expires when the node loses the head through which the client is connected. Without an
  // ID, the command ends when the capability is dropped.
  wire::AttachedProcess::Client add(std::uint64_t job, const std::string& id,
                                    std::unique_ptr<AttachedCommand> command, std::weak_ptr<void> head);
  // The session's previous capability stops working. Returns nothing if there is no such session.
  std::optional<wire::AttachedProcess::Client> resume(std::uint64_t job, const std::string& id,
                                                      std::weak_ptr<void> head);
  // Terminates the commands whose clients have not come back. Must be called once a second.
  void tick();

 private:
  std::map<std::pair<std::uint64_t, std::string>, std::shared_ptr<AttachedSession>> sessions_;
};

}  // namespace troupe::node_tasks
