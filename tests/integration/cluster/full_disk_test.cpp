// The disk of the head's own Redis gets full while programs run, and has room again.
#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <thread>

#include "store_outage.h"

namespace troupe::test {
namespace {

// A small file system that is kept full from fill() to make_room(): a server that ends and begins again gives
// back some of what it held.
class SmallDisk {
 public:
  explicit SmallDisk(std::string folder) : folder_(std::move(folder)) {
    ::mkdir(folder_.c_str(), 0700);
    mounted_ = ::mount("tmpfs", folder_.c_str(), "tmpfs", 0, "size=32m") == 0;
  }
  ~SmallDisk() {
    make_room();
    if (mounted_) ::umount2(folder_.c_str(), MNT_DETACH);
  }
  bool mounted() const { return mounted_; }
  std::string state() const { return folder_ + "/state"; }

  void fill() {
    filler_ = std::jthread([this](std::stop_token stop) {
      int file = ::open(ballast().c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
      std::vector<char> bytes(1 << 16);
      while (!stop.stop_requested()) {
        // Whole pages, then what is left.
        std::size_t size = bytes.size();
        while (size > 0) {
          if (::write(file, bytes.data(), size) <= 0) size /= 2;
        }
        full_ = true;
        std::this_thread::sleep_for(std::chrono::milliseconds(20));
      }
      ::close(file);
    });
    while (!full_) std::this_thread::yield();
  }
  void make_room() {
    filler_ = {};
    full_ = false;
    ::unlink(ballast().c_str());
  }

 private:
  std::string ballast() const { return folder_ + "/ballast"; }
  std::string folder_;
  bool mounted_ = false;
  std::atomic<bool> full_{false};
  std::jthread filler_;
};

class FullDisk : public StoreOutage {
 protected:
  void SetUp() override {
    if (::geteuid() != 0) GTEST_SKIP() << "a small file system can only be mounted by root";
    if (!disk_.mounted()) GTEST_SKIP() << "mounting is not allowed here";
    give_up_spawns_sooner();
    start_head("", disk_.state());
    start_load("mutate", "mutating");
    ask("spawns", "spawns go on");
  }
  void expect_reads_go_on() {
    ask("calls", "calls go on");
    ask("check", "all ");  // finds each acknowledged actor by its name, and calls it
    expect_no_node_was_lost();
    auto actors = scene_.run({bin("troupe"), "list", "actors"});
    EXPECT_EQ(actors.status, 0) << actors.output;
    EXPECT_NE(actors.output.find("m0"), std::string::npos) << actors.output;
    status();
    expect_head_lives();
  }
  // The log has some room to the end of its last page.
  void fails_clearly() {
    do {
      driver_.write("try\n");
      ask("", "tried: ");
      ASSERT_FALSE(HasFatalFailure());
    } while (driver_.seen.find("tried: spawned") != std::string::npos);
    EXPECT_NE(driver_.seen.find("tried: unavailable: "), std::string::npos) << driver_.seen;
    EXPECT_NE(driver_.seen.find("no space left on the disk"), std::string::npos) << driver_.seen;
  }

  SmallDisk disk_{scene_.folder() + "/disk"};
};

TEST_F(FullDisk, WhileTheHeadRunsLosesNothingAcknowledgedAndPasses) {
  disk_.fill();
  fails_clearly();
  EXPECT_NE(status().find("no space left on the disk"), std::string::npos) << status();
  expect_reads_go_on();
  disk_.make_room();
  ask("spawns", "spawns go on");
  driver_.write("try\n");
  ask("", "tried: spawned");
  ask("check", "all ");
  // What the disk holds is what was acknowledged.
  kill_head();
  start_head("", disk_.state());
  ask("spawns", "spawns go on");
  ask("check", "all ");
  expect_no_node_was_lost();
  expect_head_lives();
  end();
}

TEST_F(FullDisk, AHeadThatDiesMeanwhileIsFollowedWhenThereIsRoom) {
  disk_.fill();
  fails_clearly();
  kill_head();
  disk_.make_room();
  start_head("", disk_.state());
  ask("spawns", "spawns go on");
  ask("check", "all ");
  expect_no_node_was_lost();
  end();
}

}  // namespace
}  // namespace troupe::test
