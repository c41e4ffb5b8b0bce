// Durable actors for the compatibility tests. This file compiles against every release.
//
// Usage: accounts COMMAND NAME [NODE]. See run() for the commands.
#include <troupe/troupe.h>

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

namespace {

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

#ifdef CURRENT_BUILD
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
  if (command == "use") return std::to_string(transact(troupe::spawn<Account>(troupe::ActorOptions(), 1000)));
  if (command == "open")
    return std::to_string(transact(troupe::spawn<Account>(service.durable(troupe::Durable()), 1000)));
  if (command == "deposit")
    return std::to_string(troupe::find<Account>(name).call<&Account::deposit>(10).get());
  if (command == "deposit-with-deadline") {
    auto account = troupe::find<Account>(name);
    auto options = troupe::CallOptions().timeout(std::chrono::seconds(3));
    return std::to_string(account.with(options).call<&Account::deposit>(10).get());
  }
  if (command == "balance")
    return std::to_string(troupe::find<Account>(name).call<&Account::balance>().get());
  if (command == "write") return write_notes(service, troupe::JournalLocation::node());
  if (command == "write-to-store") return write_notes(service, troupe::JournalLocation::store());
  if (command == "read") return troupe::find<Notes>(name).call<&Notes::text>().get();
  if (command == "open-payer") return open_payer(name, node);
  if (command == "pay") return pay(troupe::find<Payer>(name));
#ifdef CURRENT_BUILD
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
  troupe::Runtime runtime(argc, argv, troupe::classes<Account, Notes, Payer>);
  auto argument = [&](int index) { return std::string(index < argc ? argv[index] : ""); };
  std::string result = run(argument(1), argument(2), argument(3));
  std::cout << "result: " << result << '\n';
  return 0;
} catch (const std::exception& failure) {
  std::cout << "failed: " << failure.what() << '\n';
  return 1;
}
