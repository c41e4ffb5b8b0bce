#include "runtime/agent/journal_keeper.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cinttypes>
#include <climits>
#include <cstdio>
#include <filesystem>

#include "core/base/log.h"
#include "core/os/fd.h"
#include "runtime/durable/journal_file.h"

namespace troupe {
namespace {

namespace fs = std::filesystem;
constexpr auto kLook = 1 * kj::SECONDS;
constexpr auto kSettle = 1 * kj::SECONDS;
constexpr std::size_t kMostAsked = 10'000, kMostRemoved = 2000;

// A user may own the note, so it can be a FIFO or have any size.
std::string read_shared_note(const std::string& path) {
  UniqueFd note(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  std::string line(PATH_MAX, '\0');
  ssize_t count = note ? ::pread(note.get(), line.data(), line.size(), 0) : 0;
  line.resize(static_cast<std::size_t>(std::max<ssize_t>(count, 0)));
  return line.substr(0, line.find('\n'));
}

void remove(const std::string& path) {
  if (path.ends_with(kSharedNote)) {
    if (std::string folder = read_shared_note(path); !folder.empty()) JournalFile::remove(folder);
  }
  JournalFile::remove(path);
}

}  // namespace

std::vector<JournalKeeper::Entry> JournalKeeper::idle() const {
  std::vector<Entry> out;
  std::error_code bad;
  FileAccessAs as_owner(account_);
  for (fs::directory_iterator at(folder_, bad), end; !bad && at != end && out.size() < kMostAsked;
       at.increment(bad)) {
    Entry entry{.path = at->path()};
    if (std::sscanf(at->path().filename().c_str(), "%" SCNu64 "-%" SCNx64, &entry.actor, &entry.key) != 2)
      continue;
    if (!runs_here_(entry.actor) && !unknown_.contains(entry.path)) out.push_back(std::move(entry));
  }
  return out;
}

void JournalKeeper::watch(wire::Membership::Client membership) {
  membership_ = kj::mv(membership);
  unknown_.clear();
  // One watch at a time.
  alive_ = std::make_shared<int>();
  loop_.spawn("cleaning up journals", look());
}

kj::Promise<void> JournalKeeper::look() {
  std::weak_ptr<int> alive = alive_;
  return loop_.timer().afterDelay(kLook).then([this, alive]() -> kj::Promise<void> {
    if (alive.expired()) return kj::READY_NOW;
    return ask().then([this, alive]() -> kj::Promise<void> {
      if (alive.expired()) return kj::READY_NOW;
      return look();
    });
  });
}

kj::Promise<void> JournalKeeper::ask() {
  auto entries = idle();
  if (entries.empty()) return kj::READY_NOW;
  KJ_IF_MAYBE (membership, membership_) {
    auto request = membership->checkJournalsRequest();
    auto asked = request.initJournals(static_cast<unsigned>(entries.size()));
    for (unsigned i = 0; i < asked.size(); ++i) {
      asked[i].setActor(entries[i].actor);
      asked[i].setKey(entries[i].key);
    }
    return request.send().then(
        [this, alive = std::weak_ptr(alive_),
         entries = std::move(entries)](capnp::Response<wire::Membership::CheckJournalsResults> answer) {
          if (!alive.expired()) carry_out(entries, answer.getFates());
        },
        [](kj::Exception&&) {});  // asked again
  }
  return kj::READY_NOW;
}

void JournalKeeper::carry_out(const std::vector<Entry>& entries,
                              capnp::List<wire::JournalFate>::Reader fates) {
  FileAccessAs as_owner(account_);
  std::size_t removed = 0;  // the rest in the next look
  for (unsigned i = 0; i < entries.size(); ++i) {
    const Entry& entry = entries[i];
    wire::JournalFate fate = fates[i];
    if (fate == wire::JournalFate::UNKNOWN && unknown_.insert(entry.path).second) {
      log(Level::info,
          fmt::format("keeping the journal {}, of which this head has no record; delete it if no "
                      "other cluster needs it",
                      entry.path));
    } else if (fate == wire::JournalFate::DELETED && !runs_here_(entry.actor)) {
      remove(entry.path);
      if (++removed == kMostRemoved) return;
    }
  }
}

kj::Promise<void> JournalKeeper::settle() {
  return ask().exclusiveJoin(loop_.timer().afterDelay(kSettle)).then([this] { membership_ = nullptr; });
}

}  // namespace troupe
