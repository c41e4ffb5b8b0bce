#include "runtime/process/journals.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include "core/config/home.h"
#include "core/link/polling.h"
#include "core/os/files.h"
#include "runtime/process/store_journal.h"

namespace troupe {
namespace {

// It yields, because the threads that lead to the next job may be waiting for this CPU.
JournalThread::Linger polling_for(std::chrono::microseconds full_budget) {
  return [policy = PollingPolicy(full_budget)](const std::atomic<bool>& has_job) mutable {
    std::chrono::microseconds budget = policy.next_wait();
    if (budget.count() == 0) return;
    auto end = std::chrono::steady_clock::now() + budget;
    while (!has_job && std::chrono::steady_clock::now() < end) std::this_thread::yield();
    // A job that is seen late has waited for a thread that this one has yielded to.
    policy.polled(std::chrono::steady_clock::now() < end);
  };
}

}  // namespace

// The folder of the actor's files. One that other nodes see is noted in the node's own, so that the agent
// removes it when the actor is dead for good.
Result<std::string> Journals::prepare(const Durability& plan, const JournalOwner& owner) {
  if (auto made = make_private_directory(folder_); !made) return made.error();
  std::string name = journal_name(owner);
  if (plan.place == Durability::Place::node) return folder_ + "/" + name;
  struct stat info{};
  if (::stat(plan.path.c_str(), &info) != 0 || !S_ISDIR(info.st_mode)) {
    return Error(ErrorKind::not_found,
                 fmt::format("the shared directory {} for the actor's journal does not exist on this node",
                             plan.path));
  }
  std::string shared = plan.path + "/" + name;
  if (auto noted = replace_file(folder_ + "/" + name + kSharedNote, shared, {.syncs = false}); !noted)
    return noted.error();
  return shared;
}

void Journals::remove(const Durability& plan, ActorId actor) {
  if (plan.place == Durability::Place::store) return;
  std::string parent = plan.place == Durability::Place::node ? folder_ : plan.path;
  thread_->post([directory = parent + "/" + journal_name({actor.value, plan.key})] {
    JournalFile::remove(directory);
    return JournalThread::Again();
  });
}

void Journals::open(const Durability& plan, const JournalOwner& owner, Done done) {
  if (plan.place == Durability::Place::store) {
    StoreJournal::open(loop_, plane_, owner, std::move(done));
    return;
  }
  auto folder = prepare(plan, owner);
  if (!folder) {
    done(folder.error());
    return;
  }
  // The budget is doubled, because both the lane and a sequential caller must wake up before the next record.
  if (!thread_) thread_ = std::make_unique<JournalThread>(polling_for(2 * lane_poll_));
  FileJournal::open(*thread_, *folder, owner, [this, done = std::move(done)](Result<OpenedJournal> opened) {
    loop_.post([done, opened = std::move(opened)]() mutable { done(std::move(opened)); });
  });
}

}  // namespace troupe
