// ELF files, the loader's report, and release numbers.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "core/cluster/release.h"
#include "core/programs/elf_file.h"
#include "core/programs/loader.h"
#include "core/programs/manifest.h"

namespace troupe {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Pair;

TEST(ElfFile, TheBuildIsTheLinkersBuildId) {
  auto file = read_elf_file("/bin/sh");
  ASSERT_TRUE(file);
  EXPECT_THAT(file->interpreter, HasSubstr("/ld"));
  EXPECT_EQ(std::system(("readelf -n /bin/sh | grep -q 'Build ID: " + file->build + "$'").c_str()), 0);
}

TEST(ElfFile, TruncatedFilesAreRejected) {
  std::string path = testing::TempDir() + "truncated." + std::to_string(::getpid());
  std::filesystem::copy_file("/bin/sh", path);
  for (std::uintmax_t size : {std::filesystem::file_size(path) / 2, std::uintmax_t{100}, std::uintmax_t{0}}) {
    std::filesystem::resize_file(path, size);
    EXPECT_FALSE(read_elf_file(path)) << size;
  }
  std::filesystem::remove(path);
}

TEST(Loader, ListsLibrariesWithoutRunningTheProgram) {
  auto report = ask_loader("/bin/false", {}, "");
  ASSERT_TRUE(report);
  EXPECT_TRUE(report->problems.empty());
  EXPECT_TRUE(is_system_library(report->found["libc.so.6"]));
}

TEST(Loader, NamesMissingAndOutdatedLibraries) {
  LoaderReport report = parse_loader_report(
      "/p/app: /lib/libc.so.6: version `GLIBC_2.38' not found (required by /p/app)\n"
      "/p/app: /lib/libm.so.6: weak version `GLIBC_2.99' not found (required by /p/app)\n"
      "\tlibown.so => not found\n"
      "\tlibz.so.1 => /my files/libz.so.1 (0x00007f00)\n");
  EXPECT_THAT(report.problems, ElementsAre(Pair("libc.so.6", HasSubstr("GLIBC_2.38")),
                                           Pair("libown.so", HasSubstr("not found"))));
  EXPECT_THAT(report.found, ElementsAre(Pair("libz.so.1", "/my files/libz.so.1")));
}

TEST(Manifest, TheCLibraryAndTheGpuDriverBelongToTheHost) {
  for (const char* path : {"/lib/libc.so.6", "/opt/x/libcuda.so.1", "/lib64/ld-linux-x86-64.so.2"})
    EXPECT_TRUE(is_host_library(path)) << path;
  for (const char* path : {"/lib/libcrypto.so.3", "/opt/x/libcudart.so.12", "/opt/libmy.so"})
    EXPECT_FALSE(is_host_library(path)) << path;
  EXPECT_FALSE(is_system_library("/usr/local/lib/libmy.so"));
}

TEST(Release, PeersFromRelease05OnAreAccepted) {
  for (const char* version : {"0.5.0", "0.5.3", "0.10.0", "1.0.0"}) {
    EXPECT_TRUE(check_compatible({"this node"}, {version, 3, 2}, {"the head"}, Release::current()))
        << version;
    EXPECT_TRUE(check_compatible({"this node"}, Release::current(), {"the head"}, {version, 3, 2}))
        << version;
  }
}

TEST(Release, IncompatibleReleasesAreNamedWithTheRemedy) {
  auto refusal = [](const Release& program, const Release& head) {
    auto result = check_compatible(PeerRole::program("this program"), program, {"the head"}, head);
    return !result && result.error().kind == ErrorKind::mismatch ? result.error().message : "";
  };
  const Release current{"0.6.0", 3, 3};
  EXPECT_EQ(refusal({"0.4.0", 3, 2}, current),
            "this program uses Troupe 0.4.0 and the head uses Troupe 0.6.0, which cannot work together; "
            "rebuild this program with Troupe 0.6.0");
  EXPECT_THAT(refusal(current, {"0.3.0", 3, 2}), HasSubstr("restart the head with Troupe 0.6.0"));
  EXPECT_THAT(refusal({}, current), HasSubstr("this program uses Troupe 0.2 or earlier"));
  EXPECT_THAT(refusal({"9.0.0", 9, 8}, current), HasSubstr("restart the head with Troupe 9.0.0"));
}

}  // namespace
}  // namespace troupe
