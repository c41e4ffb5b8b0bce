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

TEST(Release, IncompatibleReleasesAreNamedWithTheRemedy) {
  EXPECT_TRUE(
      check_compatible(PeerRole::program("this program"), Release::v0_2(), {"the head"}, Release::current()));
  auto old =
      check_compatible(PeerRole::program("this program"), Release::v0_1(), {"the head"}, Release::current());
  ASSERT_FALSE(old);
  EXPECT_THAT(old.error().message,
              testing::ContainsRegex("Troupe 0.1 .protocol 1.*protocol 3.*rebuild this program"));
  auto newer = check_compatible({"this node"}, {"9.0.0", 9, 8}, {"the head"}, Release::current());
  ASSERT_FALSE(newer);
  EXPECT_THAT(newer.error().message,
              HasSubstr("restart the head with a release that has protocol 8 or later"));
}

}  // namespace
}  // namespace troupe
