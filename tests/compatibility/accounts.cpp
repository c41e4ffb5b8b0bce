// Durable actors for the compatibility tests. This file compiles against every release.
//
// Usage: accounts COMMAND NAME [NODE]. See run() for the commands.
#include <troupe/troupe.h>

#include <chrono>
#include <cstdint>
#include <iostream>
#include <stdexcept>
#include <string>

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

namespace {

int transact(const troupe::Handle<Account>& account) {
  account.call<&Account::deposit>(100).get();
  return account.call<&Account::withdraw>(50).get();
}

std::string write_notes(const troupe::ActorOptions& options, const troupe::JournalPlace& place) {
  auto notes = troupe::spawn<Notes>(options.durable(troupe::Durable().journal(place)));
  for (const char* word : {"a", "b", "c", "d", "e"}) notes.call<&Notes::add>(std::string(word)).get();
  notes.call<&Notes::pad>(2).get();
  return notes.call<&Notes::text>().get();
}

std::string run(const std::string& command, const std::string& name, const std::string& node) {
  auto service = troupe::ActorOptions().name(name).node(node).detached();
  if (command == "use") return std::to_string(transact(troupe::spawn<Account>(troupe::ActorOptions(), 1000)));
  if (command == "open")
    return std::to_string(transact(troupe::spawn<Account>(service.durable(troupe::Durable()), 1000)));
  if (command == "deposit")
    return std::to_string(troupe::find<Account>(name).call<&Account::deposit>(10).get());
  if (command == "deposit-with-deadline") {
    auto account = troupe::find<Account>(name);
    auto options = troupe::CallOptions().deadline(std::chrono::seconds(3));
    return std::to_string(account.with(options).call<&Account::deposit>(10).get());
  }
  if (command == "balance")
    return std::to_string(troupe::find<Account>(name).call<&Account::balance>().get());
  if (command == "write") return write_notes(service, troupe::JournalPlace::node());
  if (command == "write-to-store") return write_notes(service, troupe::JournalPlace::store());
  if (command == "read") return troupe::find<Notes>(name).call<&Notes::text>().get();
#ifdef CURRENT_BUILD
  if (command == "take-over") {
    troupe::find<Account>(name).take_over().get();
    return "done";
  }
#endif
  throw std::invalid_argument("unknown command " + command);
}

}  // namespace

int main(int argc, char** argv) try {
  troupe::Runtime runtime(argc, argv, troupe::classes<Account, Notes>);
  auto argument = [&](int index) { return std::string(index < argc ? argv[index] : ""); };
  std::string result = run(argument(1), argument(2), argument(3));
  std::cout << "result: " << result << '\n';
  return 0;
} catch (const std::exception& failure) {
  std::cout << "failed: " << failure.what() << '\n';
  return 1;
}
