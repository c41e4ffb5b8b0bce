// A bank with a million accounts, each of which is a durable actor that is found by its key. The bank is
// upgraded while it transfers money, and no money is lost.
//
// This file is built twice: as bank, and with -DNEW_BUILD as bank_new. Run: bank [ACCOUNTS]
#include <troupe/troupe.h>

#include <cstdio>
#include <cstdlib>
#include <future>
#include <random>
#include <string>

struct Payment {
  long amount = 0;
#ifdef NEW_BUILD
  std::string sender = {};  // It is empty in the payments of the old build.
#endif
};

class Account {
 public:
  void credit(const Payment& payment) { balance_ += payment.amount; }
  bool transfer(const std::string& to, long amount);
  long balance() const { return balance_; }

  void save(troupe::Writer& to) const { troupe::encode(to, balance_); }
  void load(troupe::Reader& from) { troupe::decode(from, balance_); }

 private:
  long balance_ = 0;
};

template <>
inline constexpr auto troupe::actor<Account> =
    troupe::describe<Account>("Account").methods<&Account::credit, &Account::transfer, &Account::balance>();

bool Account::transfer(const std::string& to, long amount) {
  if (amount > balance_) return false;
  balance_ -= amount;
  Payment payment{amount};
#ifdef NEW_BUILD
  payment.sender = troupe::context().key();
#endif
  troupe::find<Account>("accounts", to).tell<&Account::credit>(payment);  // It arrives exactly once.
  return true;
}

// Makes a call to each account, a thousand at a time, and passes the futures to `take`.
void for_each_account(long count, const auto& call, const auto& take) {
  for (long first = 0; first < count; first += 1000) {
    std::vector<decltype(call(troupe::Handle<Account>()))> replies;
    for (long i = first; i < std::min(first + 1000, count); ++i)
      replies.push_back(call(troupe::find<Account>("accounts", std::to_string(i))));
    for (auto& reply : replies) take(reply);
  }
}

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Account>);
  auto options = troupe::ActorOptions().name("accounts").detached().get_or_create();
  auto bank = troupe::spawn<Account>(options.durable(troupe::Durable().by_key(4)));
#ifdef NEW_BUILD
  bank.take_over().get();  // One call upgrades all accounts.
  std::puts("the bank runs the new build");
#else
  const long count = argc > 1 ? std::max(std::atol(argv[1]), 1L) : 1'000'000;
  auto wait = [](auto& reply) { reply.get(); };
  auto open = [](const troupe::Handle<Account>& account) {
    return account.call<&Account::credit>(Payment{100});
  };
  for_each_account(count, open, wait);

  std::mt19937 random;
  auto transfer = [&](const troupe::Handle<Account>& account) {
    return account.call<&Account::transfer>(std::to_string(random() % count), 1 + random() % 50);
  };
  std::string new_build = std::string("'") + argv[0] + "_new'";
  auto upgrade = std::async(std::launch::async, [&] { return std::system(new_build.c_str()); });
  while (upgrade.wait_for(std::chrono::seconds(0)) != std::future_status::ready)
    for_each_account(std::min(count, 10'000L), transfer, wait);

  long total = 0;
  auto read = [](const troupe::Handle<Account>& account) { return account.call<&Account::balance>(); };
  for (int round = 0; round < 100 && total != 100 * count; ++round) {  // Payments may still be on their way.
    total = 0;
    for_each_account(count, read, [&](auto& reply) { total += reply.get(); });
  }
  std::printf("%ld accounts that were opened with 100 each hold %ld\n", count, total);
  bank.kill().get();
  return upgrade.get() == 0 && total == 100 * count ? 0 : 1;
#endif
}
