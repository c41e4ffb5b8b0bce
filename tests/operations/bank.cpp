// The durable service of the tests in this directory, and its client. It is built three times: builds 1 and 2
// charge different fees, and build 3 cannot recover the state of the others.
#include <sys/resource.h>
#include <unistd.h>

#include <map>

#include "tests/operations/commands.h"

using namespace std::chrono_literals;

#if BUILD == 3
#define pay settle
#endif

class Account {
 public:
  static constexpr long kFee = BUILD == 1 ? 1 : 5;

  long pay(long id, long amount) {
    log_.emplace_back(id, kFee);
    return balance_ -= amount + kFee;
  }
  long refuse(long id, long amount) { throw std::runtime_error(std::to_string(pay(id, amount))); }
  // Returns how much has arrived under this ID, which reveals a duplicate.
  long receive(long id, long amount) { return received_[id] += amount; }
  long send(long id, long amount, const troupe::Handle<Account>& to);
  // This is how programs avoided duplicates before calls were part of the journal.
  long send_unless_replaying(long id, long amount, const troupe::Handle<Account>& to);
  long send_and_wait(long id, long amount, const troupe::Handle<Account>& to);
  long crash(long id, long amount, const troupe::Handle<Account>& to) {
    send(id, amount, to);
    return crash_reading();
  }
  long stamp(long id) { return pay(id, 0) + ::getpid(); }  // Its replay diverges.
  long hang() const {
    for (;;) ::pause();  // A signal, such as that of `troupe stack`, ends one pause.
  }
  long hoard(const std::string& bytes) { return static_cast<long>(hoard_.append(bytes).size()); }
  void break_save() { is_unsavable_ = true; }
  long crash_reading() const {
    rlimit no_core{};
    ::setrlimit(RLIMIT_CORE, &no_core);
    std::abort();
  }

  // Returns the balance, the number of log entries, the entries, and the receipts.
  std::vector<long> state() const {
    std::vector<long> all{balance_, static_cast<long>(log_.size())};
    for (auto [id, fee] : log_) all.insert(all.end(), {id, fee});
    for (auto [id, amount] : received_) all.insert(all.end(), {id, amount});
    return all;
  }
  std::vector<long> process() const { return {BUILD, ::getpid()}; }

  void save(troupe::Writer& to) const {
    if (is_unsavable_ && BUILD == 1) throw std::runtime_error("build 1 cannot save this");
    troupe::encode(to, std::tuple(balance_, log_, received_, hoard_));
  }
  void load(troupe::Reader& from) {
    if (BUILD == 3) throw std::runtime_error("build 3 cannot load this");
    auto all = std::tuple(balance_, log_, received_, hoard_);
    troupe::decode(from, all);
    std::tie(balance_, log_, received_, hoard_) = all;
  }

 private:
  long balance_ = 1000;
  std::vector<std::pair<long, long>> log_;
  std::map<long, long> received_;
  std::string hoard_;
  bool is_unsavable_ = false;
};

template <>
inline constexpr auto troupe::actor<Account> =
    troupe::describe<Account>("Account")
        .methods<
#if BUILD == 2
            &Account::receive, &Account::pay,
#else
            &Account::pay, &Account::receive,
#endif
            &Account::refuse, &Account::send, &Account::send_unless_replaying, &Account::send_and_wait,
            &Account::crash, &Account::crash_reading, &Account::state, &Account::process, &Account::stamp,
            &Account::hang, &Account::break_save, &Account::hoard>();

long Account::send(long id, long amount, const troupe::Handle<Account>& to) {
  to.tell<&Account::receive>(id, amount);
  return pay(id, amount);
}

long Account::send_unless_replaying(long id, long amount, const troupe::Handle<Account>& to) {
  if (!troupe::context().replaying()) to.tell<&Account::receive>(id, amount);
  return pay(id, amount);
}

long Account::send_and_wait(long id, long amount, const troupe::Handle<Account>& to) {
  return pay(id, to.call<&Account::receive>(id, amount).get());
}

struct Settings {
  std::string name, journal;
  int snapshot_every = 0, max_restarts = -1;
};

troupe::Handle<Account> open_account(const Settings& settings, bool is_detached) {
  auto options = troupe::ActorOptions().name(settings.name).get_or_create();
  options.max_restarts(settings.max_restarts);
  if (is_detached) options.detached();
  auto durable = durable_in(settings.journal).snapshot_every(settings.snapshot_every);
  return troupe::spawn<Account>(options.durable(durable));
}

struct Owner {
  void open(const Settings& settings) { open_account(settings, false); }
  long process() const { return ::getpid(); }
};

template <>
inline constexpr auto troupe::actor<Owner> =
    troupe::describe<Owner>("Owner").methods<&Owner::open, &Owner::process>();

namespace {

// Sends calls without waiting in between. Each is `METHOD ID AMOUNT RECEIVER`.
std::string run_calls(const troupe::Handle<Account>& account, std::istream& words) {
  std::vector<troupe::Future<long>> replies;
  std::string method;
  troupe::ActorId receiver;
  for (long id = 0, amount = 0; words >> method >> id >> amount >> receiver.value;) {
    troupe::Handle<Account> to(receiver);
    if (method == "tell") account.tell<&Account::pay>(id, amount);
    if (method == "pay") replies.push_back(account.call<&Account::pay>(id, amount));
    if (method == "refuse") replies.push_back(account.call<&Account::refuse>(id, amount));
    if (method == "send") replies.push_back(account.call<&Account::send>(id, amount, to));
    if (method == "send_unless_replaying")
      replies.push_back(account.call<&Account::send_unless_replaying>(id, amount, to));
    if (method == "send_and_wait") replies.push_back(account.call<&Account::send_and_wait>(id, amount, to));
    if (method == "crash") replies.push_back(account.call<&Account::crash>(id, amount, to));
    if (method == "stamp") replies.push_back(account.call<&Account::stamp>(id));
    if (method == "hoard") replies.push_back(account.call<&Account::hoard>(std::string(amount, 'x')));
    if (method == "hang") replies.push_back(account.call<&Account::hang>());
    if (method == "break_save") account.tell<&Account::break_save>();
    if (method == "crash_reading") replies.push_back(account.call<&Account::crash_reading>());
  }
  std::string results;
  for (auto& reply : replies) results += result_of([&] { return reply.get(); });
  return results + result_of([&] {
           account.ready().get();
           return 0L;
         });
}

std::string run(const std::string& command, std::istream& words) {
  troupe::ActorId id;
  Settings settings;
  words >> id.value;
  troupe::Handle<Account> account(id);
  troupe::Handle<Owner> owner(id);
  if (command == "calls") return run_calls(account, words);
  if (command == "state") return result_of([&] { return account.call<&Account::state>().get(); });
  if (command == "process") return result_of([&] { return account.call<&Account::process>().get(); });
  if (command == "owner_process") return result_of([&] { return owner.call<&Owner::process>().get(); });
  words >> settings.name >> settings.journal >> settings.snapshot_every >> settings.max_restarts;
  return result_of([&]() -> long {
    if (command == "spawn_owner")
      return static_cast<long>(troupe::spawn<Owner>(troupe::ActorOptions().max_restarts(-1)).id().value);
    if (command == "open") {
      if (!id) return static_cast<long>(open_account(settings, true).id().value);
      owner.call<&Owner::open>(settings).get();
      return static_cast<long>(troupe::find<Account>(settings.name).id().value);
    }
    if (command == "own") return static_cast<long>(open_account(settings, false).id().value);
    if (command == "take_over") account.take_over().get();
    if (command == "take_over_replaying") account.take_over(troupe::TakeOverOptions().replay_journal()).get();
    if (command == "take_over_briefly") account.take_over(troupe::TakeOverOptions().timeout(500ms)).get();
    if (command == "kill") account.kill().get();
    return 0;
  });
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Account, Owner>);
  troupe::on_failure([](const troupe::ActorFailure&) {});  // The test finds lost messages in the state.
  serve_commands(run);
}
