// An actor for the corners of everyday use, and the cases that tests/integration/cluster/edge_cases_test.cpp
// runs.
#pragma once

#include <troupe/troupe.h>

#include <map>
#include <string>
#include <vector>

namespace edge_cases {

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

class EdgeCaseActor {
 public:
  EdgeCaseActor() = default;
  explicit EdgeCaseActor(const std::string& to_itself);
  ~EdgeCaseActor();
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

}  // namespace edge_cases

template <>
inline constexpr auto troupe::actor<edge_cases::EdgeCaseActor> =
    troupe::describe<edge_cases::EdgeCaseActor>("Odd")
        .constructor<>()
        .constructor<std::string>()
        .methods<&edge_cases::EdgeCaseActor::note, &edge_cases::EdgeCaseActor::note_later,
                 &edge_cases::EdgeCaseActor::notes, &edge_cases::EdgeCaseActor::fail,
                 &edge_cases::EdgeCaseActor::depth, &edge_cases::EdgeCaseActor::survive,
                 &edge_cases::EdgeCaseActor::signal, &edge_cases::EdgeCaseActor::shell,
                 &edge_cases::EdgeCaseActor::called_as, &edge_cases::EdgeCaseActor::size_of,
                 &edge_cases::EdgeCaseActor::make, &edge_cases::EdgeCaseActor::thread,
                 &edge_cases::EdgeCaseActor::toil, &edge_cases::EdgeCaseActor::stop_toil,
                 &edge_cases::EdgeCaseActor::count_and_die, &edge_cases::EdgeCaseActor::sign_off,
                 &edge_cases::EdgeCaseActor::until_cancelled, &edge_cases::EdgeCaseActor::add_up_object>();
