// An actor for the corners of everyday use, and the cases that tests/integration/cluster/edge_cases_test.cpp runs.
#pragma once

#include <troupe/troupe.h>

#include <map>
#include <string>
#include <vector>

namespace odd {

// As deep as one likes: it is nested in its encoding only.
struct Nested {
  int written = 0, read = 0;
  template <class Archive>
  void save(Archive& archive) const {
    if (written > 0) archive(Nested{written - 1, read});
    archive(read);
  }
  template <class Archive>
  void load(Archive& archive) {
    if (read == 0) archive(read);
    Nested inner{0, read - 1};
    if (read > 1) archive(inner);
    written = inner.written + 1;
  }
};

class Odd {
 public:
  Odd() = default;
  explicit Odd(const std::string& to_itself);
  ~Odd();
  void note(const std::string& word) { notes_ += word; }
  void note_later(const std::string& word);
  std::string notes() const { return notes_; }
  void fail(int bytes);  // of its text; -1: null
  int depth(const Nested& value) const { return value.written; }
  int survive(int deaths) const;
  int signal() const;
  std::string shell(const std::string& command) const;
  std::string called_as() const;
  std::size_t size_of(const troupe::ObjectRef<std::string>& text) const { return text.get()->size(); }
  troupe::ObjectRef<std::string> make(std::size_t bytes) const {
    return troupe::put(std::string(bytes, 'x'));
  }
  troupe::Generator<int> count_and_die() const {
    for (int i = 0; i < 3; ++i) co_yield i;
    ::_exit(7);
  }
  // Its destructor is to work for so long, and then to make the file.
  void sign_off(const std::string& file, int milliseconds);
  int until_cancelled() const;                           // makes that file with ".runs" behind it
  std::string add_up_object(troupe::Group group) const;  // why not
  int thread() const;
  void toil();            // for a moment, until an actor of the process has stopped it
  int stop_toil() const;  // how often it was done

 private:
  std::string notes_, last_file_;
  int last_work_ = 0;
};

int signal_to_this_process();  // sends SIGUSR1 and waits for it

}  // namespace odd

template <>
inline constexpr auto troupe::actor<odd::Odd> =
    troupe::describe<odd::Odd>("Odd")
        .constructor<>()
        .constructor<std::string>()
        .methods<&odd::Odd::note, &odd::Odd::note_later, &odd::Odd::notes, &odd::Odd::fail, &odd::Odd::depth,
                 &odd::Odd::survive, &odd::Odd::signal, &odd::Odd::shell, &odd::Odd::called_as,
                 &odd::Odd::size_of, &odd::Odd::make, &odd::Odd::thread, &odd::Odd::toil,
                 &odd::Odd::stop_toil, &odd::Odd::count_and_die, &odd::Odd::sign_off,
                 &odd::Odd::until_cancelled, &odd::Odd::add_up_object>();
