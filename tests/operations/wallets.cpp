// The durable services of the tests in this directory, and their client. It is built twice: build 2 has
// another field in its messages, in its constructor's argument and in its state.
//
// A wallet is a named actor, the child of one, or a key. In commands, it is `ID KEY`, with the key - for
// none.
#include <unistd.h>

#include <map>
#include <random>

#include "tests/operations/commands.h"

struct Payment {
  long id = 0, amount = 0;
#if BUILD == 2
  long memo = 0;
#endif
};

struct Terms {
  long opening = 0;
#if BUILD == 2
  long overdraft = 0;
#endif
};

class Wallet;
using WalletHandle = troupe::Handle<Wallet>;

struct Books {
  long spent = 0;
  std::map<long, long> replies, received;  // By the ID of the call.
  std::vector<WalletHandle> children;
  troupe::ActorCallback<long(Payment)> subscriber;
#if BUILD == 2
  long audits = 0;
#endif
};

class Wallet {
 public:
  Wallet() = default;
  explicit Wallet(Terms terms);

  long credit(Payment payment) { return books_.received[payment.id] += payment.amount; }
  long transfer(long id, long amount, const WalletHandle& to);
  long transfer_later(long id, long amount, const WalletHandle& to);
  void release(Payment payment, const WalletHandle& to);
  long transfer_and_wait(long id, long amount, const WalletHandle& to);
  long subscribe(const WalletHandle& to);
  long publish(long id, long amount) {
    books_.subscriber(spend(id, amount));
    return books_.spent;
  }
  long draw(long id);
  long open_child(long id, const std::string& name);
  long repeat(long id, long period_ms);
  void tick(long id);
  long forget();

  // Returns the opening amount, what was spent, the number of replies, the replies, and the receipts.
  std::vector<long> state() const {
    std::vector<long> all{opening_, books_.spent, static_cast<long>(books_.replies.size())};
    for (const auto* table : {&books_.replies, &books_.received})
      for (auto [id, value] : *table) all.insert(all.end(), {id, value});
    return all;
  }
  // The third value tells whether this object was loaded, or else created or replayed. The lenders follow.
  std::vector<long> process() const {
    std::vector<long> all{BUILD, ::getpid(), was_loaded_ ? 1 : 0};
    for (const WalletHandle& lender : lenders_) all.push_back(static_cast<long>(lender.id().value));
    return all;
  }

  void save(troupe::Writer& to) const { troupe::encode(to, books_); }
  void load(troupe::Reader& from) {
    troupe::decode(from, books_);
    was_loaded_ = true;
  }

 private:
  Payment spend(long id, long amount) {
    Payment payment{id, amount};
    books_.replies[id] = books_.spent += amount;
#if BUILD == 2
    payment.memo = amount % 2;
    ++books_.audits;
#endif
    return payment;
  }

  long opening_ = 0;
  std::vector<WalletHandle> lenders_;
  Books books_;
  bool was_loaded_ = false;
};

template <>
inline constexpr auto troupe::actor<Wallet> =
    troupe::describe<Wallet>("Wallet")
        .constructor<>()
        .constructor<Terms>()
        .methods<&Wallet::credit, &Wallet::transfer, &Wallet::transfer_and_wait, &Wallet::open_child,
                 &Wallet::transfer_later, &Wallet::release, &Wallet::draw, &Wallet::repeat, &Wallet::tick,
                 &Wallet::forget, &Wallet::subscribe, &Wallet::publish, &Wallet::state, &Wallet::process>();

// A debt gives it two equal children, whose handles are not saved, and each of which has a smaller debt.
Wallet::Wallet(Terms terms) : opening_(terms.opening) {
  auto options = troupe::ActorOptions().light().durable(troupe::Durable());
  while (opening_ < 0 && lenders_.size() < 2)
    lenders_.push_back(troupe::spawn<Wallet>(options, Terms{opening_ + 1}));
}

long Wallet::transfer(long id, long amount, const WalletHandle& to) {
  to.tell<&Wallet::credit>(spend(id, amount));
  return books_.spent;
}

long Wallet::transfer_and_wait(long id, long amount, const WalletHandle& to) {
  long arrived = to.call<&Wallet::credit>(Payment{id, amount}).get();
  spend(id, arrived);
  return books_.spent;
}

long Wallet::subscribe(const WalletHandle& to) {
  books_.subscriber = to.bind<&Wallet::credit>();
  return 0;
}

long Wallet::open_child(long id, const std::string& name) {
  auto options = troupe::ActorOptions().light();
  if (name != "-") options.name(name).get_or_create();
  books_.children.push_back(troupe::spawn<Wallet>(options.durable(troupe::Durable())));
  return books_.replies[id] = static_cast<long>(books_.children.back().id().value);
}

long Wallet::transfer_later(long id, long amount, const WalletHandle& to) {
  troupe::context().set_timer<&Wallet::release>(std::to_string(id), std::chrono::milliseconds(10 * amount),
                                                spend(id, amount), to);
  return books_.spent;
}

void Wallet::release(Payment payment, const WalletHandle& to) { to.tell<&Wallet::credit>(payment); }

long Wallet::draw(long id) {
  long number = std::uniform_int_distribution<long>(0, 1'000'000'000)(troupe::context().random());
  return books_.replies[id] = number + troupe::context().now().time_since_epoch().count();
}

long Wallet::repeat(long id, long period_ms) {
  if (period_ms == 0) return troupe::context().cancel_timer("tick") ? 1 : 0;
  troupe::context().set_repeating_timer<&Wallet::tick>("tick", std::chrono::milliseconds(period_ms), id);
  return 0;
}

void Wallet::tick(long id) { ++books_.received[id]; }

long Wallet::forget() {
  troupe::context().delete_key();
  return 0;
}

void credit_from_function(const WalletHandle& to, long id) { to.tell<&Wallet::credit>(Payment{id, 1}); }

namespace {

// A key is found by the name of its service.
WalletHandle read_wallet(std::istream& words) {
  std::string actor;
  std::string key;
  words >> actor >> key;
  if (key != "-") return troupe::find<Wallet>(actor, key);
  return WalletHandle(troupe::ActorId{std::stoull(actor)});
}

// The words are NAME JOURNAL ISOLATION PARTITIONS OPENING CPUS. The journal `none` makes it not durable.
WalletHandle open_wallet(std::istream& words) {
  std::string name;
  std::string journal;
  std::string isolation;
  int partitions = 0;
  long opening = 0;
  double cpus = 0;
  words >> name >> journal >> isolation >> partitions >> opening >> cpus;
  auto options = troupe::ActorOptions().name(name).get_or_create().max_restarts(-1).cpus(cpus);
  if (isolation != "owned") options.detached();
  if (isolation == "light") options.light();
  if (journal == "none") return troupe::spawn<Wallet>(options);
  troupe::Durable durable = durable_in(journal);
  if (journal != "default")
    durable.snapshot_every(BUILD == 1 ? 3 : 0).unload_after(std::chrono::milliseconds(20));
  if (partitions > 0) durable.by_key(partitions);
  if (opening == 0) return troupe::spawn<Wallet>(options.durable(durable));
  return troupe::spawn<Wallet>(options.durable(durable), Terms{opening});
}

// Each call is `METHOD ID AMOUNT RECEIVER`.
troupe::Future<long> start_call(const WalletHandle& wallet, const std::string& method, std::istream& words) {
  long id = 0;
  long amount = 0;
  words >> id >> amount;
  if (method == "open_child") {
    std::string name;
    words >> name;
    return wallet.call<&Wallet::open_child>(id, name);
  }
  WalletHandle to = read_wallet(words);
  if (method == "transfer") return wallet.call<&Wallet::transfer>(id, amount, to);
  if (method == "subscribe") return wallet.call<&Wallet::subscribe>(to);
  if (method == "publish") return wallet.call<&Wallet::publish>(id, amount);
  if (method == "transfer_and_wait") return wallet.call<&Wallet::transfer_and_wait>(id, amount, to);
  if (method == "transfer_later") return wallet.call<&Wallet::transfer_later>(id, amount, to);
  if (method == "draw") return wallet.call<&Wallet::draw>(id);
  if (method == "repeat") return wallet.call<&Wallet::repeat>(id, amount);
  if (method == "forget") return wallet.call<&Wallet::forget>();
  return wallet.call<&Wallet::credit>(Payment{id, amount});
}

std::string run_calls(std::istream& words) {
  std::vector<troupe::Future<long>> replies;
  std::string unsent = result_of([&] {
    WalletHandle wallet = read_wallet(words);
    for (std::string method; words >> method;) replies.push_back(start_call(wallet, method, words));
    return 0L;
  });
  std::string results;
  for (auto& reply : replies) results += result_of([&] { return reply.get(); });
  return results + unsent;
}

long run_for_service(const std::string& command, std::istream& words) {
  WalletHandle service = open_wallet(words);
  if (command == "take_over") service.take_over().get();
  if (command == "roll_back") service.take_over(troupe::TakeOverOptions().discard_unread_state()).get();
  if (command == "replace_arguments") service.take_over(troupe::TakeOverOptions().replace_arguments()).get();
  return static_cast<long>(service.id().value);
}

std::string run(const std::string& command, std::istream& words) {
  if (command == "calls") return run_calls(words);
  if (command == "state") return result_of([&] { return read_wallet(words).call<&Wallet::state>().get(); });
  if (command == "process")
    return result_of([&] { return read_wallet(words).call<&Wallet::process>().get(); });
  return result_of([&] {
    if (command == "restart")
      read_wallet(words).restart().get();
    else if (command == "kill")
      read_wallet(words).kill().get();
    else if (command == "credit_from_function")
      troupe::submit<&credit_from_function>(read_wallet(words), 1).get();
    else
      return run_for_service(command, words);
    return 0L;
  });
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Wallet>);
  serve_commands(run);
}
