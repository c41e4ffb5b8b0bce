// Hosts C++ actors for Python until its input ends. It prints `ready` when they have their names.
#include <troupe/troupe.h>
#include <unistd.h>

#include <cstdio>

using troupe::Handle;
using troupe::ObjectRef;
using troupe::Tensor;

// As in the README, it is not shared.
struct Counter {
  int add(int n) { return value += n; }
  int value = 0;
};

struct Account {
  int deposit(int amount) { return balance += amount; }
  void save(troupe::Writer& to) const { troupe::encode(to, balance); }
  void load(troupe::Reader& from) { troupe::decode(from, balance); }
  int balance = 0;
};

struct Point {
  int x = 0, y = 0;
};
struct Route {
  std::string name;
  std::vector<Point> points;
};

// Neither of these may keep a class from compiling, or from describing its other methods.
struct Undefined;
struct Link {
  ObjectRef<Link> next;
};

// The interface of a Python actor.
struct Policy {
  virtual ~Policy() = default;
  virtual Tensor act(Tensor observations) = 0;
  virtual int length(Route route) = 0;
  virtual troupe::Generator<std::string> words(int count) = 0;
  virtual void note(int number) = 0;
};

template <>
inline constexpr auto troupe::actor<Counter> = troupe::describe<Counter>("Counter").methods<&Counter::add>();
template <>
inline constexpr auto troupe::actor<Account> =
    troupe::describe<Account>("Account").methods<&Account::deposit>();
template <>
inline constexpr auto troupe::actor<Policy> =
    troupe::describe<Policy>("Policy")
        .methods<&Policy::act, &Policy::length, &Policy::words, &Policy::note>();

class Toolbox {
 public:
  int pid() { return ::getpid(); }
  Route reversed(Route route) {
    std::ranges::reverse(route.points);
    return route;
  }
  std::vector<float> scaled(std::vector<float> values, float factor) {
    for (float& value : values) value *= factor;
    return values;
  }
  std::string kind(int /*number*/) { return "int"; }
  std::string kind(double /*number*/) { return "double"; }
  std::string kind(const std::string& /*text*/) { return "text"; }
  template <class T>
  T twice(T value) {
    return 2 * value;
  }
  void fail(const std::string& message) { throw std::out_of_range(message); }
  troupe::Generator<Point> diagonal(int count) {
    for (int i = 0; i < count; ++i) {
      Point point{i, i};
      co_yield point;
    }
  }

  void forward(const ObjectRef<std::vector<Undefined>>& /*rows*/) {}
  bool is_last(const Link& link) { return !link.next; }
  Tensor same(Tensor tensor) { return tensor; }
  ObjectRef<Tensor> same_object(ObjectRef<Tensor> object) { return object; }
  float first_of(const ObjectRef<Tensor>& object) { return object.get()->span<const float>()[0]; }
  Handle<Counter> new_counter() { return troupe::spawn<Counter>(troupe::ActorOptions().ends_with_handles()); }
  int add_to(const Handle<Counter>& counter, int n) { return counter.call<&Counter::add>(n).get(); }

  Tensor act_by_name(const std::string& name, Tensor observations) {
    return troupe::find<Policy>(name).call<&Policy::act>(std::move(observations)).get();
  }
  std::vector<std::string> words_of(const Handle<Policy>& policy, int count) {
    std::vector<std::string> words;
    for (std::string& word : policy.call<&Policy::words>(count)) words.push_back(word);
    return words;
  }
  // Returns the length, or the type, the message and the traceback of the exception.
  std::string length_by(const Handle<Policy>& policy, const Route& route) {
    policy.tell<&Policy::note>(7);
    try {
      return std::to_string(policy.call<&Policy::length>(route).get());
    } catch (const troupe::ActorError& failure) {
      const troupe::Error& error = failure.error();
      std::string text = error.type + "|" + error.message + "|" + error.exception + "|";
      for (const std::string& line : error.backtrace) text += line;
      return text;
    }
  }
};

template <>
inline constexpr auto troupe::actor<Toolbox> =
    troupe::describe<Toolbox>("Toolbox")
        .methods<&Toolbox::pid, &Toolbox::reversed, &Toolbox::scaled,
                 troupe::overload<std::string(int)>(&Toolbox::kind),
                 troupe::overload<std::string(double)>(&Toolbox::kind),
                 troupe::overload<std::string(const std::string&)>(&Toolbox::kind),
                 &Toolbox::twice<std::int64_t>, &Toolbox::twice<double>, &Toolbox::fail, &Toolbox::diagonal,
                 &Toolbox::same, &Toolbox::same_object, &Toolbox::forward, &Toolbox::is_last,
                 &Toolbox::first_of, &Toolbox::new_counter, &Toolbox::add_to, &Toolbox::act_by_name,
                 &Toolbox::words_of, &Toolbox::length_by>();

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Counter, Account, Toolbox>);
  troupe::spawn<Counter>(troupe::ActorOptions().name("counter").light());
  troupe::spawn<Account>(troupe::ActorOptions().name("account").durable(troupe::Durable()));
  troupe::spawn<Account>(
      troupe::ActorOptions().name("accounts").light().durable(troupe::Durable().by_key(2)));
  troupe::spawn<Toolbox>(troupe::ActorOptions().name("toolbox").max_restarts(-1));
  std::puts("ready");
  std::fflush(stdout);
  std::getchar();
}
