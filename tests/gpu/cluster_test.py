"""Real clusters on emulated GPUs."""

import json
import os
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

from chaos.network import Namespaces, ip_in
from support import skip_script
from support.cluster import ClusterCase
from support.namespaces import can_create_namespace
from support.processes import wait_for_output

BIN = Path(shutil.which("troupe")).parent
EMULATOR = BIN / "gpu_emulator"
GROUP_CASES = ("group", "group_copy", "group_mismatch", "group_loss", "group_replacement", "group_missing", "group_leave",
               "group_farewell", "group_two", "group_split", "group_program", "group_program_killed")  # fmt: skip


class Emulated(ClusterCase):
    def setUp(self):
        super().setUp()
        self.env = {name: value for name, value in self.env.items() if not name.startswith("NCCL_")}
        self.env |= {
            "LD_LIBRARY_PATH": str(EMULATOR),
            "TROUPE_EMULATOR_DIRECTORY": str(self.directory),
            "HOME": str(self.directory),
        }
        self.env |= {"TROUPE_EMULATOR_GPUS": "2"}

    def tearDown(self):
        violations = self.directory / "violations"
        self.assertEqual(violations.read_text() if violations.exists() else "", "")

    def scenario(self, name, status=0, options=(), **variables):
        return self.call(
            "troupe",
            "run",
            "--local",
            "--object-memory",
            "256MiB",
            *options,
            "gpu_cases",
            name,
            status=status,
            **variables,
        )

    def install(self, directory, *names):
        directory.mkdir(parents=True, exist_ok=True)
        for name in names:
            shutil.copy(EMULATOR / name, directory)
        return directory

    def install_torch(self, cuda="13.2", needs="libm.so.6"):
        """Makes a stand-in for PyTorch's wheel visible to Python, and returns its site-packages. Its libtorch needs a library by name."""
        packages = self.directory / "site-packages"
        libraries = packages / "torch/lib"
        libraries.mkdir(parents=True, exist_ok=True)
        (packages / "torch/__init__.py").write_text("raise ImportError('it must not be imported')")
        (packages / "torch/version.py").write_text(f"__version__ = '2.16.0+test'\ncuda = {cuda!r}\n")
        (libraries / "libtorch_cuda.so").touch()
        # A library of this build would not do, because Python cannot load one that is linked with a sanitizer.
        empty_library = ["cc", "-shared", "-x", "c", os.devnull, "-x", "none", "-Wl,--no-as-needed"]
        dependency = self.directory / "dependency.so"
        subprocess.run([*empty_library, f"-Wl,-soname,{needs}", "-o", dependency], check=True)
        subprocess.run([*empty_library, dependency, "-o", libraries / "libtorch.so"], check=True)
        self.env["PYTHONPATH"] = str(packages)
        return packages

    def doctor(self, *arguments, status=0, **variables):
        rows = json.loads(self.call(*arguments, "--json", status=status, **variables))
        return {(row["node"], row["check"]) if row["node"] else row["check"]: row for row in rows}


class Actors(Emulated):
    def test_a_rank_that_returns_or_exits_after_a_broadcast_flushes_its_data(self):
        for name in ("root_returns", "root_exits"):
            self.scenario(name, TROUPE_EMULATOR_NETWORK_DELAY_MS="500")

    def test_the_first_call_shares_a_large_tensor(self):
        self.scenario("first_call_shares")

    def test_subgroups_launch_in_call_order(self):
        self.scenario("alternate_subgroups")

    def test_nodes_that_each_number_their_gpu_0_form_a_group(self):
        self.start_head()
        for card in "01":
            self.start_node(TROUPE_EMULATOR_ALLOWED=card, SLURM_JOB_ID=f"4{card}")
        self.call("gpu_cases", "sum")

    def test_nccl_takes_confined_nodes_outside_of_slurm_for_one_host(self):
        self.start_head()
        for card in "01":
            self.start_node(TROUPE_EMULATOR_ALLOWED=card)
        self.assertIn("invalid device ordinal", self.call("gpu_cases", "sum", status=1))

    def test_a_launched_job_respects_nccl_conf_and_inherits_the_settings_of_its_node(self):
        self.start_head()
        self.start_node(NCCL_IB_HCA="mlx5_1")
        script = "echo is ${NCCL_SOCKET_IFNAME-unset} $NCCL_IB_HCA"
        submit = (
            "troupe",
            "job",
            "submit",
            "--wait",
            "--gpus",
            "2",
            "--launch",
            "node",
            "--",
            "sh",
            "-c",
            script,
        )
        self.assertRegex(self.call(*submit), r"(?s)limited to 1 CPUs for its 2 GPUs.*is =lo mlx5_1")
        (self.directory / ".nccl.conf").write_text("NCCL_SOCKET_IFNAME=ib0\n")
        self.assertIn("is unset mlx5_1", self.call(*submit))

    def test_nodes_that_share_a_gpu_are_refused(self):
        self.assertIn("are both on GPU-", self.scenario("sum", 1, ["--nodes", "2"], TROUPE_EMULATOR_GPUS="1"))

    def test_the_program_takes_a_gpu_that_no_actor_has(self):
        self.scenario("program_takes_a_free_gpu")
        self.assertIn(
            "needs its own GPU", self.scenario("program_takes_a_free_gpu", 1, TROUPE_EMULATOR_GPUS="1")
        )

    def test_copies_and_calls_wait_for_the_current_stream(self):
        for name in ("default_stream", "guarded_stream", "torch_stream"):
            with self.subTest(name):
                self.scenario(name)

    def test_collectives_wait_for_the_current_stream(self):
        for name in ("collective_after_default_stream", "collective_after_torch_stream"):
            with self.subTest(name):
                self.scenario(name)

    def test_a_stream_waits_for_a_collective(self):
        self.scenario("stream_after_collective")

    def test_results_wait_for_their_kernels(self):
        self.scenario("results_wait")

    def test_the_caller_does_not_wait(self):
        self.scenario("the_caller_does_not_wait")

    def test_shared_memory_outlives_the_kernels_of_the_receiver(self):
        self.scenario("memory_outlives_the_receivers_kernels")

    def test_calls_within_a_process_wait(self):
        self.scenario("calls_within_a_process_wait", options=["--gpus", "0", "--cpus", "2"])

    def test_a_killed_producer_does_not_block_the_receiver(self):
        self.scenario("a_killed_producer_does_not_block_the_receiver")

    def test_an_actor_on_another_gpu_gets_a_copy(self):
        self.scenario("other_gpu_gets_a_copy")

    def test_input_and_output_may_overlap(self):
        self.scenario("overlap")

    def test_nccl_may_start_slower_than_the_join_timeout(self):
        self.scenario("short_join_timeout", TROUPE_EMULATOR_NCCL_START_MS="4000")

    def test_an_nccl_error_has_its_cause(self):
        self.assertIn("no socket interface found", self.scenario("sum", 1, NCCL_SOCKET_IFNAME="missing"))

    def test_the_interface_in_nccl_conf_is_respected(self):
        script = ["troupe", "run", "--local", "gpu_cases", "interface"]
        self.assertIn("NCCL_SOCKET_IFNAME is =lo", self.call(*script))
        (self.directory / ".nccl.conf").write_text("NCCL_SOCKET_IFNAME=lo\n")
        self.assertIn("NCCL_SOCKET_IFNAME is unset", self.call(*script))


class Check(Emulated):
    def check(self, gpus, kills):
        del self.env["LD_LIBRARY_PATH"]
        output = self.call(
            "troupe", "gpu-check", "--emulate", *([] if gpus == 4 else [str(gpus)]), "--kills", str(kills)
        )
        self.assertEqual((self.work / "gpu-check.txt").read_text(), output)
        for check in (
            "a job on all nodes",
            "copies between host and device",
            f"collectives on {gpus} ranks",
            r"GPU shares and CUDA IPC on \S+",
        ):
            self.assertRegex(output, check + " +ok")
        self.assertRegex(
            output, r"abort of waiting NCCL kernels +ok" if gpus > 1 else r"a second node +skipped"
        )
        self.assertRegex(output, r"all_reduce .* busbw")
        self.assertIn("gpu-check: ok on the emulator", output)

    def test_1_gpu(self):
        self.check(1, 0)

    def test_2_gpus(self):
        self.check(2, 2)

    def test_4_gpus(self):
        self.check(4, 12)

    def test_8_gpus(self):
        self.check(8, 2)

    def test_no_gpu_is_not_a_success(self):
        output = self.call("troupe", "gpu-check", status=3, TROUPE_EMULATOR_GPUS="0")
        self.assertIn("no GPU was found", output)

    def test_the_last_lines_name_a_driver_that_is_too_old_for_pytorch(self):
        self.install_torch()
        output = self.call("troupe", "gpu-check", "--emulate", "1", status=1, TROUPE_EMULATOR_DRIVER="12040")
        self.assertRegex(
            output,
            r"error: PyTorch: the NVIDIA driver is too old for PyTorch 2.16.0.* driver 580 .*\ngpu-check: failed\n$",
        )

    def test_gpus_that_are_in_use_are_left_out(self):
        self.start_head()
        self.start_node("--name", "shared", TROUPE_EMULATOR_GPUS="3")
        wait_for_output(
            self.start(
                "troupe",
                "job",
                "submit",
                "--wait",
                "--gpus",
                "1",
                "--",
                "sh",
                "-c",
                "echo is $((6 * 7)); sleep 600",
            ),
            "is 42",
        )
        output = self.call("troupe", "gpu-check", "--cluster", "--kills", "0", TROUPE_EMULATOR_GPUS="3")
        self.assertRegex(
            output,
            r"(?s)1 GPUs +skipped: they are in use.*collectives on 2 ranks +ok.*gpu-check: ok, but some checks were skipped",
        )

    def test_wrong_options_and_a_missing_cluster(self):
        for option, value in (
            ("--emulate", "0"),
            ("--emulate", "16"),
            ("--kills", "many"),
            ("--report", "missing/report"),
        ):
            self.assertIn(option, self.call("troupe", "gpu-check", option, value, status=2))
        self.assertIn("gpu-check: failed", self.call("troupe", "gpu-check", "--cluster", status=1))


class Libraries(Emulated):
    def only_the_driver(self):
        self.env["LD_LIBRARY_PATH"] = str(
            self.install(self.directory / "driver", "libcuda.so.1", "libnvidia-ml.so.1")
        )

    def test_cuda_12_is_used_with_an_older_driver(self):
        self.env["TROUPE_EMULATOR_DRIVER"] = "12040"
        self.assertIn("libcudart.so.12", self.doctor("troupe", "doctor")["CUDA runtime"]["detail"])
        self.scenario("sum")

    def test_the_wheels_of_the_python_environment_are_found(self):
        self.only_the_driver()
        wheels = self.directory / "venv/lib/python3.12/site-packages/nvidia"
        self.install(wheels / "cuda_runtime/lib", "libcudart.so.12")
        self.install(wheels / "nccl/lib", "libnccl.so.2")
        self.env |= {"VIRTUAL_ENV": str(self.directory / "venv"), "TROUPE_EMULATOR_DRIVER": "12080"}
        found = self.doctor("troupe", "doctor")
        self.assertIn(str(wheels), found["CUDA runtime"]["detail"])
        self.assertIn(str(wheels), found["NCCL"]["detail"])
        self.scenario("sum")

    def test_the_libraries_of_pytorch_come_before_the_systems_but_after_the_library_path(self):
        wheels = self.install_torch() / "nvidia"
        self.install(wheels / "cu13/lib", "libcudart.so.13")
        self.install(wheels / "nccl/lib", "libnccl.so.2")
        found = self.doctor("troupe", "doctor")
        self.assertIn(str(EMULATOR), found["NCCL"]["detail"])
        self.assertIn("before it imports PyTorch", found["PyTorch"]["detail"])
        # The runtime is not PyTorch's here, as with a toolkit in LD_LIBRARY_PATH.
        self.only_the_driver()
        self.install(self.directory / "driver", "libcudart.so.13")
        other = self.install(self.directory / "system/lib", "libnccl.so.2")
        found = self.doctor("troupe", "doctor", NCCL_HOME=str(other.parent))
        self.assertIn(str(wheels), found["NCCL"]["detail"])
        self.assertEqual(found["PyTorch"]["status"], "ok")

    def test_the_real_reason_is_reported_to_an_actor_that_has_a_gpu(self):
        output = self.scenario("use_a_gpu", 1, TROUPE_EMULATOR_DRIVER="11080")
        self.assertIn("the NVIDIA driver supports CUDA 11.8", output)
        self.assertNotIn("gpus(1)", output)

    def test_an_old_nccl_is_refused(self):
        self.assertIn(
            "is NCCL 2.12.7, but GPU groups require 2.14.0",
            self.scenario("sum", 1, TROUPE_EMULATOR_NCCL="21207"),
        )

    @unittest.skipIf(os.environ.get("TROUPE_SANITIZE"), "a sanitizer's library must be loaded first")
    def test_a_loaded_nccl_is_used_and_two_copies_are_refused(self):
        first, second = (
            self.install(self.directory / name, "libnccl.so.2") / "libnccl.so.2"
            for name in ("first", "second")
        )
        self.assertIn(str(first), self.doctor("troupe", "doctor", LD_PRELOAD=str(first))["NCCL"]["detail"])
        self.assertIn(
            "two copies of NCCL",
            self.doctor("troupe", "doctor", status=1, LD_PRELOAD=f"{first} {second}")["NCCL"]["detail"],
        )


class Doctor(Emulated):
    def test_a_healthy_machine(self):
        found = self.doctor("troupe", "doctor")
        self.assertEqual(found["GPUs"]["detail"], "2 x Emulated GPU (1.0GiB)")
        for check in ("driver", "CUDA runtime", "GPUs", "peer access", "NCCL", "network"):
            self.assertEqual(found[check]["status"], "ok")
        self.assertRegex(self.call("troupe", "doctor"), r"ok +driver +supports CUDA 13.0\n(.*\n)*0 errors")

    def test_problems_come_with_a_fix(self):
        found = self.doctor(
            "prlimit", "--nofile=1024:1024", "troupe", "doctor", TROUPE_EMULATOR_PEER_ACCESS="0"
        )
        for check, fix in (("peer access", "nvidia-smi topo"), ("open files", "ulimit")):
            self.assertEqual(found[check]["status"], "warning")
            self.assertIn(fix, found[check]["fix"])
        self.assertIn(
            "unset NCCL_SOCKET_IFNAME",
            self.doctor("troupe", "doctor", status=1, NCCL_SOCKET_IFNAME="=l")["network"]["fix"],
        )
        self.assertIn(
            'CUDA_VISIBLE_DEVICES is "7"',
            self.doctor("troupe", "doctor", status=1, CUDA_VISIBLE_DEVICES="7")["CUDA"]["detail"],
        )
        self.assertIn(
            "upgrade the driver",
            self.doctor("troupe", "doctor", status=1, TROUPE_EMULATOR_DRIVER="11080")["CUDA"]["detail"],
        )

    def test_a_pytorch_that_cannot_use_the_gpus(self):
        self.install_torch()
        self.assertIn("2.16.0+test", self.doctor("troupe", "doctor")["PyTorch"]["detail"])
        found = self.doctor("troupe", "doctor", status=1, TROUPE_EMULATOR_DRIVER="12080")["PyTorch"]
        self.assertIn(
            "uses CUDA 13.2, which needs driver 580 or later, but this driver supports only CUDA 12.8",
            found["detail"],
        )
        self.install_torch(needs="libgone.so.9")
        self.assertIn(
            "libgone.so.9: cannot open", self.doctor("troupe", "doctor", status=1)["PyTorch"]["detail"]
        )
        self.install_torch(cuda=None)
        self.assertIn("built without CUDA", self.doctor("troupe", "doctor")["PyTorch"]["detail"])

    def test_a_cluster_with_missing_gpus_and_mixed_versions(self):
        self.start_head()
        self.assertEqual(self.doctor("troupe", "doctor", "--cluster")["nodes"]["status"], "warning")
        self.start_node("--name", "good")
        self.assertEqual(self.doctor("troupe", "doctor", "--cluster")["good", "GPUs"]["status"], "ok")
        self.start_node("--name", "odd", "--gpus", "4", TROUPE_EMULATOR_NCCL="22005")
        found = self.doctor("troupe", "doctor", "--cluster", status=1)
        self.assertIn("offers 4 GPUs", found["odd", "GPUs"]["detail"])
        self.assertIn("2.20.5 on odd", found["NCCL versions"]["detail"])
        self.assertIn("2.27 or later", found["odd", "NCCL"]["fix"])
        self.assertEqual(found["good", "reachability"]["status"], "ok")

    def test_a_node_is_judged_by_its_own_gpus_and_skipped_when_drained(self):
        self.start_head()
        self.start_node("--name", "half", CUDA_VISIBLE_DEVICES="1")
        self.start_node("--name", "none", CUDA_VISIBLE_DEVICES="")
        self.assertIn(
            "1 x Emulated GPU", self.doctor("troupe", "doctor", "--cluster")["half", "GPUs"]["detail"]
        )
        self.call("troupe", "drain", "half")
        self.assertEqual(self.doctor("troupe", "doctor", "--cluster")["half", "node"]["status"], "skipped")

    def test_nccl_conf_and_broken_libraries_are_noticed(self):
        (self.directory / "libnccl.so.2").write_text("not a library")
        output = self.start("troupe", "doctor", LD_LIBRARY_PATH=f"{self.directory}:{EMULATOR}")
        wait_for_output(output, "cannot be loaded and is skipped")
        (self.directory / ".nccl.conf").write_text("NCCL_SOCKET_IFNAME=missing\n")
        self.assertEqual(self.doctor("troupe", "doctor", status=1)["network"]["status"], "error")

    def test_no_cluster_is_an_error(self):
        self.assertNotIn("unexpected", self.call("troupe", "doctor", "--cluster", status=1))


class TwoHosts(Emulated):
    """Each host also has an interface that NCCL prefers by default, and that the other host cannot reach."""

    def setUp(self):
        super().setUp()
        self.network = Namespaces(3, f"troupe-gpu-{os.getpid()}")
        self.addCleanup(self.network.remove)
        self.env |= {
            "TROUPE_TOKEN": "5a" * 32,
            "TROUPE_HEAD": f"{self.network.address(0)}:7000",
            "TROUPE_EMULATOR_GPUS": "5",
        }
        self.start_head("--host", self.network.address(0), "--port", "7000", prefix=self.on(0))
        for host in (0, 1):
            ip_in(self.network.space(host), "link", "add", "name", "ib0", "type", "bridge")
            ip_in(self.network.space(host), "addr", "add", f"10.94.{host}.1/24", "dev", "ib0")
            ip_in(self.network.space(host), "link", "set", "ib0", "up")

    def on(self, host, *arguments):
        return self.network.command(host, list(arguments))

    def add_nodes(self, gpus, hosts=(0, 1)):
        for host in hosts:
            arguments = [
                "--name",
                f"host{host}",
                "--host",
                self.network.address(host),
                "--gpus",
                str(gpus),
                "--object-memory",
                "64MiB",
            ]
            self.start_node("--cpus", "8", *arguments, prefix=self.on(host))

    def test_nccl_uses_the_interface_of_the_node(self):
        self.add_nodes(1)
        self.call(*self.on(0, "gpu_cases", "sum"))
        self.assertIn(
            "Connect to 10.94.", self.call(*self.on(0, "gpu_cases", "sum"), status=1, NCCL_SOCKET_IFNAME="ib")
        )

    def test_a_rank_that_exits_flushes_its_data(self):
        self.add_nodes(1)
        self.call(*self.on(0, "gpu_cases", "root_exits"), TROUPE_EMULATOR_NETWORK_DELAY_MS="500")

    def test_the_cases_of_groups(self):
        self.add_nodes(4)
        for case in GROUP_CASES:
            with self.subTest(case):
                self.call(*self.on(0, "probe", case), PROBE_GPU_GROUPS="1")

    def test_tensors_in_calls(self):
        self.add_nodes(2)
        self.call(*self.on(0, "probe", "devices_far"))

    def test_gpu_check_with_killed_ranks(self):
        self.add_nodes(2)
        del self.env["LD_LIBRARY_PATH"]
        output = self.call(
            *self.on(
                0, "troupe", "gpu-check", "--cluster", "--emulate", "5", "--kills", "12", "--seed", "1000"
            )
        )
        self.assertRegex(
            output,
            r"(?s)4 on host0, host1.*kernels +ok.*re-forming: 12 +ok.*IPC on host1 +ok.*gpu-check: ok on the emulator\n$",
        )

    def test_the_doctor_finds_nodes_that_cannot_reach_each_other(self):
        self.add_nodes(1, hosts=(0, 1, 2))
        self.assertEqual(
            self.doctor(*self.on(0, "troupe", "doctor", "--cluster"))["host1", "reachability"]["status"], "ok"
        )
        ip_in(self.network.space(1), "route", "add", "prohibit", self.network.address(2))
        found = self.doctor(*self.on(0, "troupe", "doctor", "--cluster"), status=1)
        self.assertEqual(found["host0", "reachability"]["status"], "ok")
        self.assertIn("cannot connect to host2", found["host1", "reachability"]["detail"])
        self.assertIn("cannot connect to host1", found["host2", "reachability"]["detail"])


if __name__ == "__main__":
    if sys.argv[1:] == ["TwoHosts"] and not can_create_namespace("net"):
        skip_script("network namespaces are not available")
    unittest.main()
