// The head: Cap'n Proto servers of Head, Membership, Session and Admin around the pure control store.
//
// Everything that arrives in one turn of the loop becomes one batch in the store; what depends on it
// (answers, commands to agents, news to clients) leaves when the batch is durable. While Redis is away reads
// are answered, changes wait for the store's bound and then fail as unavailable; nothing else breaks.
//
// Owner: the head command. Thread: the control thread, with a KJ event loop. Lifetime: `timer` and `store`
// outlive it; capabilities it has given out may outlive it and then fail. Errors cross as kj_exception
// (core/control).
#pragma once

#include <kj/async.h>
#include <kj/timer.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "core/auth/handshake.h"
#include "core/cluster/vacancy.h"
#include "core/protocol/cluster.capnp.h"
#include "gcs/access/audit_log.h"
#include "gcs/backup/restore_record.h"
#include "gcs/control_store/control_store.h"
#include "gcs/head/kept_state.h"
#include "gcs/observer/event_log.h"
#include "gcs/store/store.h"

namespace troupe::gcs {

class Damage;
class HeadState;
class Webhook;
struct BackupSources;
struct FleetOptions;

class HeadServer {
 public:
  struct Options {
    ControlStore::Options core;
    kj::Duration heartbeat_timeout = 1 * kj::SECONDS;
    kj::Duration ownership_check =
        0 * kj::SECONDS;                   // how often to look whether another head has the store; 0: never
    kj::Duration retry = 1 * kj::SECONDS;  // of commands an agent could not carry out
    std::size_t most_waiting = 100'000;    // requests that wait for the store
    std::string address;                   // shown in status
    std::string version;
    std::uint16_t dashboard = 0;  // its port, shown to those who ask; 0: there is none
    std::string dashboard_url = {};
    std::function<Time()> now;                       // Unix milliseconds; none: the system clock
    std::uint64_t number = 0;                        // another for each start of a head; 0: chosen at random
    std::shared_ptr<const FleetOptions> fleet = {};  // nodes that come and go by themselves (fleet.h)
    std::string events = {};  // the file of its observer (gcs/observer); empty: it has none
    KeptState keeps = KeptState::nothing;
    // The cluster's ID if the store has records but no ID. Releases before 0.6 derived it from the state's
    // path.
    std::string earlier_cluster_id = {};
    // If it is not empty, a durable actor that would outlive its program is refused for this reason.
    std::string durable_refusal = {};
    std::size_t max_journal_value_bytes = 1 << 20;  // Larger values are blobs.
    // Returns the snapshot's image in an exported state (runtime/durable/state_file.h).
    std::function<Result<std::span<const std::byte>>(std::span<const std::byte>)> read_exported_image = {};
    std::string log_archive = {};  // A directory. Without it, the files of nodes cannot be reached.
    // Reads the job table of release 0.2 from its actor's journal. Without it, that table is not migrated.
    std::function<Result<std::vector<LegacyJob>>(const std::vector<Entry>&)> read_legacy_jobs = {};
    std::optional<Token> token = {};  // The cluster token. Without it, the head cannot have users.
    std::shared_ptr<const BackupSources> backup_sources = {};  // Without them, it makes no backups.
    std::optional<RestoreRecord> restored = {};
    bool requires_tls = false;   // Nodes must then present a certificate.
    bool is_temporary = false;   // The cluster ends with the program that has started it.
    std::string audit_log = {};  // A path, or empty.
    // See request_vacate(). It is null if the nodes have no object stores.
    std::function<kj::Promise<Vacancy>(const NodeInfo& node, bool despite_holders)> vacate = {};
    std::shared_ptr<Webhook> webhook = {};  // It may be null.
    // See DeadlockTracker. Without it, the head does not look for deadlocks.
    std::optional<Time> deadlock_timeout = {};
    std::uint64_t audit_bytes = AuditLog::kDefaultBytes;
    std::size_t kept_events = EventLog::kKept;
  };

  HeadServer(kj::Timer& timer, Store& store, Options options);
  ~HeadServer() noexcept(false);
  HeadServer(const HeadServer&) = delete;

  // Reads the store. Serve bootstrap() when it is done. Rejected when the store cannot be read.
  kj::Promise<void> start();

  wire::Head::Client bootstrap(const PeerIdentity& peer = {});
  bool admits(const std::string& claim) const;  // See ClaimCheck.
  void begin_fleet();                           // once nodes can find this head

  // Fulfilled when an Admin asked for the end and everybody was told; rejected when another head took the
  // store over.
  kj::Promise<void> shutdown_requested();
  // The same as Admin.shutdown, for a signal handler. shutdown_requested() tells when it is done.
  void shut_down(const std::string& cause);
  bool leaves() const;  // an Admin asked for the end of this head alone

  void set_address(std::string address);  // known after listening
  const ControlStore& core() const;       // for tests and views
  const Damage& damage() const;           // what was wrong in the store at the start

 private:
  std::shared_ptr<HeadState> state_;
};

}  // namespace troupe::gcs
