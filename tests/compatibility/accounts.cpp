// Durable actors for the compatibility tests. Without CURRENT_BUILD, this is the program with which a release
// writes its sample. With it, the classes have changed as those of a user's later build would.
//
// Usage: accounts COMMAND NAME [NODE]. See run() for the commands.
#include <troupe/troupe.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

// The arguments of a journaled call do not reveal whether it was a deposit or a withdrawal.
class Account {
 public:
  explicit Account(int balance) : balance_(balance) {}
  int deposit(int amount) { return balance_ += amount; }
  int withdraw(int amount) { return balance_ -= amount; }
  int balance() const { return balance_; }
  void save(troupe::Writer& to) const { troupe::encode(to, balance_); }
  void load(troupe::Reader& from) { troupe::decode(from, balance_); }

 private:
  int balance_;
};

// The current build numbers the methods differently from the releases.
template <>
inline constexpr auto troupe::actor<Account> =
    troupe::describe<Account>("account")
        .constructor<int>()
#ifdef CURRENT_BUILD
        .methods<&Account::withdraw, &Account::deposit, &Account::balance>();
#else
        .methods<&Account::deposit, &Account::withdraw, &Account::balance>();
#endif

// The arguments of each journaled call fit only one method.
class Notes {
 public:
  void add(const std::string& word) {
    text_ += word;
    if (text_ == "abcd") troupe::context().snapshot();
  }
  void pad(std::int32_t count) { text_.append(count, '.'); }
  std::string text() const { return text_; }
  void save(troupe::Writer& to) const { troupe::encode(to, text_); }
  // The brackets show which part of the text came from a snapshot.
  void load(troupe::Reader& from) {
    troupe::decode(from, text_);
    text_ = "[" + text_ + "]";
  }

 private:
  std::string text_;
};

template <>
inline constexpr auto troupe::actor<Notes> =
    troupe::describe<Notes>("notes").methods<&Notes::add, &Notes::pad, &Notes::text>();

// The current build has one more field, so it can load a release's snapshot only through the stored layout.
struct Payment {
  int amount = 0;
#ifdef CURRENT_BUILD
  int fee = 1;
#endif
};

// The snapshot has the first payment, and the journal has the later ones.
class Payer {
 public:
  explicit Payer(troupe::Handle<Account> payee) : payee_(std::move(payee)) {}
  void pay(int amount) {
    payments_.push_back({amount});
    payee_.tell<&Account::deposit>(amount);
    if (payments_.size() == 1) troupe::context().snapshot();
  }
  std::vector<Payment> payments() const { return payments_; }
  void save(troupe::Writer& to) const { troupe::encode(to, payments_); }
  void load(troupe::Reader& from) { troupe::decode(from, payments_); }

 private:
  troupe::Handle<Account> payee_;
  std::vector<Payment> payments_;
};

template <>
inline constexpr auto troupe::actor<Payer> = troupe::describe<Payer>("payer")
                                                 .constructor<troupe::Handle<Account>>()
                                                 .methods<&Payer::pay, &Payer::payments>();

// Only the journal and the snapshots can reproduce its entries, timers and children. It serves both as a
// single actor and as the class of a keyed service.
class Diary {
 public:
  Diary() { ++objects_; }
  ~Diary() { --objects_; }
  Diary(const Diary&) = delete;
  Diary& operator=(const Diary&) = delete;

  void write() {
    const troupe::Context& context = troupe::context();
    entries_ += "(" + context.key() + " " + std::to_string(context.now().time_since_epoch().count()) + " " +
                std::to_string(context.random()()) + ")";
  }
  void remind(const std::string& name, int seconds) {
    troupe::context().set_timer<&Diary::ring>(name, std::chrono::seconds(seconds), name);
  }
  void remind_repeatedly(const std::string& name, int seconds) {
    troupe::context().set_repeating_timer<&Diary::ring>(name, std::chrono::seconds(seconds), name);
  }
  // Only a repeating timer is still set during its tick.
  void ring(const std::string& name) { rung_.push_back(cancel(name) ? name + "+" : name); }
  bool cancel(const std::string& name) { return troupe::context().cancel_timer(name); }
  void open_account(int amount) {
    auto options = troupe::ActorOptions().node(troupe::context().node_name()).durable(troupe::Durable());
    accounts_.push_back(troupe::spawn<Account>(options, 1000));
    accounts_.back().call<&Account::deposit>(amount).get();
  }
  void pay(const troupe::Handle<Account>& payee) { payee.tell<&Account::deposit>(1); }
  void snapshot() { troupe::context().snapshot(); }

  std::string entries() const { return entries_; }
  std::vector<std::string> rung() const { return rung_; }
  std::vector<troupe::Handle<Account>> accounts() const { return accounts_; }
  int other_loaded_keys() const { return objects_ - 1; }

  void save(troupe::Writer& to) const {
    troupe::encode(to, entries_);
    troupe::encode(to, rung_);
    troupe::encode(to, accounts_);
  }
  void load(troupe::Reader& from) {
    troupe::decode(from, entries_);
    troupe::decode(from, rung_);
    troupe::decode(from, accounts_);
  }

 private:
  static inline std::atomic<int> objects_ = 0;  // Each partition has a process of its own.
  std::string entries_;
  std::vector<std::string> rung_;
  std::vector<troupe::Handle<Account>> accounts_;
};

template <>
inline constexpr auto troupe::actor<Diary> =
    troupe::describe<Diary>("diary")
        .methods<&Diary::write, &Diary::remind, &Diary::remind_repeatedly, &Diary::ring, &Diary::cancel,
                 &Diary::open_account, &Diary::pay, &Diary::snapshot, &Diary::entries, &Diary::rung,
                 &Diary::accounts, &Diary::other_loaded_keys>();

namespace {

// The release is killed before the first time has passed, and no test runs after the second.
constexpr int kSoonSeconds = 30;
constexpr int kDistantSeconds = 2'000'000'000;
constexpr std::array kKeys = {"a", "b", "c", "d", "e", "f"};

int transact(const troupe::Handle<Account>& account) {
  account.call<&Account::deposit>(100).get();
  return account.call<&Account::withdraw>(50).get();
}

std::string write_notes(const troupe::ActorOptions& options, const troupe::JournalLocation& place) {
  auto notes = troupe::spawn<Notes>(options.durable(troupe::Durable().journal(place)));
  for (const char* word : {"a", "b", "c", "d", "e"}) notes.call<&Notes::add>(std::string(word)).get();
  notes.call<&Notes::pad>(2).get();
  return notes.call<&Notes::text>().get();
}

// The account NAME_payee is not detached, so it stops when this program ends.
std::string open_payer(const std::string& name, const std::string& node) {
  auto options = [&](const std::string& actor) {
    return troupe::ActorOptions().name(actor).node(node).durable(troupe::Durable());
  };
  auto payee = troupe::spawn<Account>(options(name + "_payee"), 1000);
  troupe::spawn<Payer>(options(name).detached(), payee).call<&Payer::payments>().get();
  return std::to_string(payee.call<&Account::balance>().get());
}

std::string pay(const troupe::Handle<Payer>& payer) {
  for (int amount : {10, 20}) payer.call<&Payer::pay>(amount).get();
  return "done";
}

// NAME is a single actor, and NAME_by_key is a keyed service.
troupe::Handle<Diary> diary_of_key(const std::string& name, const std::string& key) {
  return troupe::find<Diary>(name + "_by_key", key);
}

std::vector<troupe::Handle<Diary>> all_diaries(const std::string& name) {
  std::vector diaries = {troupe::find<Diary>(name)};
  for (const char* key : kKeys) diaries.push_back(diary_of_key(name, key));
  return diaries;
}

std::string open_diaries(const std::string& name, const std::string& node) {
  auto start = [&](const std::string& actor, const troupe::Durable& durable) {
    troupe::spawn<Diary>(troupe::ActorOptions().name(actor).node(node).detached().durable(durable))
        .ready()
        .get();
  };
  troupe::Durable durable = troupe::Durable().snapshot_every(std::chrono::hours(1));
  start(name, durable);
  start(name + "_by_key", durable.by_key(2).unload_after(std::chrono::milliseconds(200)));
  for (const auto& diary : all_diaries(name)) {
    diary.call<&Diary::write>().get();
    diary.call<&Diary::remind>(std::string("distant"), kDistantSeconds).get();
  }
  return "done";
}

// The diary parks the message that it cannot deliver.
std::string pay_deleted_account(const std::string& name, const std::string& node) {
  auto payee = troupe::spawn<Account>(troupe::ActorOptions().node(node).durable(troupe::Durable()), 0);
  payee.ready().get();
  payee.kill().get();
  troupe::find<Diary>(name).call<&Diary::pay>(payee).get();
  return "done";
}

// A call to a key that does not exist loads nothing. These keys reach both partitions.
bool has_loaded_keys(const std::string& name) {
  return std::ranges::any_of(kKeys, [&](const char* key) {
    return diary_of_key(name, std::string("no ") + key).call<&Diary::other_loaded_keys>().get() > 0;
  });
}

// The snapshot of one partition has the loaded key "a" and unloaded keys. The other partition has only a
// journal.
std::string continue_diaries(const std::string& name) {
  auto single = troupe::find<Diary>(name);
  single.call<&Diary::open_account>(1).get();
  single.call<&Diary::remind_repeatedly>(std::string("repeating"), kSoonSeconds).get();
  for (const auto& diary : {single, diary_of_key(name, "a")}) {
    diary.call<&Diary::remind>(std::string("saved"), kSoonSeconds).get();
    diary.call<&Diary::snapshot>().get();
    diary.call<&Diary::remind>(std::string("journaled"), kSoonSeconds).get();
  }
  single.call<&Diary::open_account>(2).get();
  for (const auto& diary : all_diaries(name)) diary.call<&Diary::write>().get();
  return "done";
}

std::string read_diaries(const std::string& name) {
  std::string text;
  for (const auto& diary : all_diaries(name)) text += diary.call<&Diary::entries>().get();
  for (const auto& account : troupe::find<Diary>(name).call<&Diary::accounts>().get())
    text += " " + std::to_string(account.call<&Account::balance>().get());
  return text;
}

std::string list_rung_timers(const std::string& name) {
  std::string text;
  for (const auto& diary : {troupe::find<Diary>(name), diary_of_key(name, "a")}) {
    std::vector<std::string> rung = diary.call<&Diary::rung>().get();
    std::ranges::sort(rung);
    for (const std::string& timer : rung) text += timer + " ";
    text += ";";
  }
  return text;
}

#ifdef CURRENT_BUILD
std::ptrdiff_t cancel_distant_timers(const std::string& name) {
  return std::ranges::count_if(all_diaries(name), [](const troupe::Handle<Diary>& diary) {
    return diary.call<&Diary::cancel>(std::string("distant")).get();
  });
}

std::string list_payments(const troupe::Handle<Payer>& payer) {
  std::string text;
  for (const Payment& payment : payer.call<&Payer::payments>().get())
    text += "(" + std::to_string(payment.amount) + ", " + std::to_string(payment.fee) + ")";
  return text;
}

template <class T>
std::string replay_journal(const std::string& name) {
  troupe::find<T>(name).take_over(troupe::TakeOverOptions().replay_journal()).get();
  return "done";
}
#endif

std::string run(const std::string& command, const std::string& name, const std::string& node) {
  auto service = troupe::ActorOptions().name(name).node(node).detached();
  if (command == "open")
    return std::to_string(transact(troupe::spawn<Account>(service.durable(troupe::Durable()), 1000)));
  if (command == "deposit")
    return std::to_string(troupe::find<Account>(name).call<&Account::deposit>(10).get());
  if (command == "balance")
    return std::to_string(troupe::find<Account>(name).call<&Account::balance>().get());
  if (command == "write") return write_notes(service, troupe::JournalLocation::node());
  if (command == "write-to-store") return write_notes(service, troupe::JournalLocation::store());
  if (command == "read") return troupe::find<Notes>(name).call<&Notes::text>().get();
  if (command == "open-payer") return open_payer(name, node);
  if (command == "pay") return pay(troupe::find<Payer>(name));
  if (command == "open-diaries") return open_diaries(name, node);
  if (command == "pay-deleted-account") return pay_deleted_account(name, node);
  if (command == "has-loaded-keys") return has_loaded_keys(name) ? "yes" : "no";
  if (command == "continue-diaries") return continue_diaries(name);
  if (command == "read-diaries") return read_diaries(name);
  if (command == "rung-timers") return list_rung_timers(name);
#ifdef CURRENT_BUILD
  if (command == "cancel-distant-timers") return std::to_string(cancel_distant_timers(name));
  if (command == "replay-diary") return replay_journal<Diary>(name);
  if (command == "payments") return list_payments(troupe::find<Payer>(name));
  if (command == "replay-account") return replay_journal<Account>(name);
  if (command == "replay-notes") return replay_journal<Notes>(name);
  if (command == "replay-payer") return replay_journal<Payer>(name);
  if (command == "take-over") {
    troupe::find<Account>(name).take_over().get();
    return "done";
  }
#endif
  throw std::invalid_argument("unknown command " + command);
}

}  // namespace

int main(int argc, char** argv) try {
  troupe::Runtime runtime(argc, argv, troupe::classes<Account, Diary, Notes, Payer>);
  auto argument = [&](int index) { return std::string(index < argc ? argv[index] : ""); };
  std::string result = run(argument(1), argument(2), argument(3));
  std::cout << "result: " << result << '\n';
  return 0;
} catch (const std::exception& failure) {
  std::cout << "failed: " << failure.what() << '\n';
  return 1;
}
