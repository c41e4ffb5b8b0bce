"""A user's session with Slurm's commands, which gives the same transcript on Slurm and on Troupe.

slurm_session.json has the transcript of a real Slurm. `real_slurm_test.py --record` writes it."""

import getpass
import json
import re
from pathlib import Path

from support.job_cluster import UNTIL_GO
from support.waiting import wait_until

RECORDING = Path(__file__).with_suffix(".json")
# The memory of the jobs that run srun, which needs more than 100 MB with AddressSanitizer.
SRUN_MEGABYTES = 400
STEP = f"trap 'echo step >> signaled' USR1; echo >> started; {UNTIL_GO}"
SCRIPTS = {
    "script.sh": '#!/bin/bash\n#SBATCH -J inner --time=3 --mem=50 -o %x.out\necho "$SLURM_JOB_NAME $# $1 $SLURM_MEM_PER_NODE"\n',
    "plain.sh": "echo no interpreter\n",
    "step.sh": STEP,
    "signals.sh": f"#!/bin/bash\ntrap 'echo script >> signaled' USR1\nsrun bash step.sh &\n{UNTIL_GO}\nwait\n",
}


def recorded():
    return json.loads(RECORDING.read_text())


class Session:
    def __init__(self, site):
        self.site, self.jobs, self.transcript = site, {}, []
        site.use_new_workdir()
        for name, text in SCRIPTS.items():
            (site.work / name).write_text(text)

    def note(self, command):
        """Each job has a name of four letters, which stands for its ID in the command and in the output."""
        done = self.site.shell(
            re.sub("|".join(self.jobs) or "$^", lambda name: self.jobs[name[0]], command), status=None
        )
        output = re.sub(
            r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d",
            "YYYY-MM-DDTHH:MM:SS",
            done.stdout.replace(str(self.site.work), "WORK"),
        )
        for name, number in self.jobs.items():
            output = re.sub(rf"(?<!\d){number}(?!\d)", name, output)
        output = re.sub(rf" *\b{getpass.getuser()[:8]}\b", " USER", output)
        status = (
            1 if done.returncode == 255 else done.returncode
        )  # sbatch has a status of its own for an unknown option.
        self.transcript.append({"command": command, "status": status, "output": output.splitlines()})

    def submit(self, name, arguments, state=None):
        self.jobs[name] = self.site.submit(arguments.format(**self.jobs))
        if state:
            self.site.wait_for_state(self.jobs[name], state)

    def wait_for_lines(self, name, count):
        path = self.site.work / name
        wait_until(
            lambda: path.exists() and path.read_text().count("\n") >= count, f"{count} lines in {name}"
        )

    def submissions(self):
        for command in (
            "sbatch --wait --wrap 'exit 3' | tr 0-9 N; echo ${PIPESTATUS[0]}",
            "sbatch -WQ -J outer --mem=70 script.sh 'a b' --time; cat outer.out",
            "SBATCH_JOB_NAME=variable sbatch -WQ < script.sh; cat variable.out",
            "cat script.sh | sbatch -WQ -o piped.out /dev/stdin x; cat piped.out",
            "sbatch -WQ --array=1-3 --wrap 'exit $SLURM_ARRAY_TASK_ID'",
            "sbatch -WQ -o name.out --wrap 'echo $SLURM_JOB_NAME'; cat name.out",
            "sbatch plain.sh",
            "sbatch missing.sh",
            "sbatch --no-such-option script.sh",
            "sbatch -p missing script.sh",
            "sbatch -t 2:00:00 script.sh",
            "sbatch -c 64 script.sh",
            "sbatch -w missing script.sh",
            "sbatch --mem=1T script.sh",
            "srun -c 64 true",
            "SLURM_NTASKS=2 SLURM_GRES=gpu:1 srun printenv CUDA_VISIBLE_DEVICES",
            "job=$(sbatch --parsable --hold --get-user-env script.sh) && SLURM_TIME_FORMAT=%Y squeue -h -j $job -o '%o %V' | tr 0-9 N | grep -o '/script.*' && scancel $job",
            "srun -n3 --label bash -c 'echo $SLURM_NTASKS $SLURM_JOB_NAME' | sort",
            "echo input | srun -N2 cat",
            "srun bash -c 'exit 7'",
            "srun --gres=gpu:2 -c2 printenv CUDA_VISIBLE_DEVICES SLURM_CPUS_PER_TASK",
        ):
            self.note(command)

    def listings(self):
        self.submit("GOOD", "-J ok -w n1 --mem=100 --comment=hello --wrap true", "COMPLETED")
        self.submit("FAIL", "-J a_very_long_name -w n1 --mem=1G --wrap 'exit 3'", "FAILED")
        self.submit(
            "BUSY", f"-J busy -w n[1-2] -N2 --mem={SRUN_MEGABYTES} -t 5 --wrap '{UNTIL_GO}'", "RUNNING"
        )
        self.submit("GPUS", f"-J gpu --gres=gpu:1 -c2 --mem=300 --wrap '{UNTIL_GO}'", "RUNNING")
        self.submit("MANY", "-J array --hold --array=0-5%2 --mem=100 --wrap true")
        self.submit("NEXT", "-J next --dependency=afterok:{BUSY} --mem=100 --wrap true")
        wait_until(
            lambda: "Dependency" in self.site.shell("squeue -n next").stdout, "the scheduler to see the job"
        )
        for command in (
            "squeue -t PD -S i",
            "squeue --me -l -n next | tail -n +2",
            "squeue -hr -j MANY -o '%i %K %F'",
            "squeue -j GOOD",
            "squeue -j 9999",
            "squeue -h -j 9999,NEXT -o %j",
            "squeue -h -w g1 -o %j",
            "squeue -h -S -C,j -o '%.6j|%6t|%C'",
            "squeue -h -t R -p main -S i -o %A",
            "squeue -t all -j GOOD,FAIL,BUSY,GPUS,MANY,NEXT -S i -o '%i|%A|%F|%K|%j|%u|%P|%t|%T|%l|%D|%C|%m|%b|%N|%R|%r|%V|%Z|%k'",
            "squeue -j BUSY,GPUS -S i -O jobid,name:.10,state:12x,tres-per-node:,stdout:0,restartcnt:.5",
            "squeue -t nonsense",
            "sacct -j GOOD,FAIL -o jobid,jobname,partition,alloccpus,state,exitcode",
            "sacct -b -j GOOD",
            "sacct -j 9999",
            "sacct -X -j GOOD -o jobidraw,user,ncpus,nnodes,timelimit,submit,start,end,nodelist,reqmem,comment,jobname%-8,state%5",
            "sacct -P -j FAIL,BUSY -o JobID,JobName,User,Partition,NCPUS,NNodes,State,ExitCode,Timelimit,TimelimitRaw,End,NodeList,ReqMem",
            "sacct -Xnp --delimiter=, --clusters all --name ok,gpu -S now-2days -E now+1hour -o jobidraw,state",
            "sacct -Xn -S now-1hour -E now+1hour -s F --name a_very_long_name,ok -o jobid",
            "sinfo -p main",
            "sinfo -p main -N",
            "sinfo -p main -s",
            "sinfo -o %P | grep '[*]'",
            "sinfo -h -p main -t mix -o '%D %N'",
            "sinfo -p main -o '%P|%R|%a|%l|%L|%D|%t|%T|%N|%c|%C|%m|%G|%F|%E'",
            "sinfo -p main -N -O nodelist:5,gres,gresused,cpusstate,allocmem,statelong",
            "scontrol show job BUSY | grep -Eo '\\b(JobId|JobName|JobState|Requeue|Restarts|ExitCode|TimeLimit|Partition|NodeList|NumNodes|NumCPUs|WorkDir|StdOut)=\\S*'",
            "scontrol show job 9999",
            "scontrol -o show node g1 | grep -Eo '\\b(NodeName|CPUAlloc|CPUTot|Gres|RealMemory|AllocMem|State)=\\S*'",
            "scontrol show partition main | grep -Eo '\\b(PartitionName|Default|DefaultTime|MaxTime|Nodes|TotalCPUs|TotalNodes)=\\S*'",
            "scontrol show hostnames 'n[08-10]'",
            "scontrol show hostlist n1,n2,n3",
            "scontrol ping | grep -c 'is UP$'",
            "srun --jobid BUSY -N1 -n1 -w n2 --overlap printenv SLURMD_NODENAME",
        ):
            self.note(command)

    def changes(self):
        for command in (
            "scontrol update JobId=NEXT TimeLimit=7 && scontrol update job=BUSY timelimit=+2 && squeue -h -j NEXT,BUSY -S i -o %l",
            "scontrol requeue NEXT",
            "scontrol hold GOOD",
            "scontrol hold NEXT && squeue -h -j NEXT -o %r | cut -c1-7",
            "scontrol release NEXT",
            "scontrol update nodename=n2 state=drain reason=repair && sinfo -h -p main -n n2 -o %T && scontrol update nodename=n2 state=resume",
            "scancel",
            "scancel 9999 GOOD",
            "scancel MANY_0 'MANY_[2-3]' && squeue -h -j MANY -o %i",
            "scancel -n array -t PD && squeue -h -n array",
            "scancel GPUS",
        ):
            self.note(command)
        self.site.wait_for_state(self.jobs["GPUS"], "CANCELLED")
        self.submit("SIGS", f"--mem={SRUN_MEGABYTES} signals.sh")
        self.wait_for_lines("started", 1)
        for count, options in enumerate(("--signal USR1", "--batch -s SIGUSR1"), 1):
            self.note(f"scancel SIGS {options}")
            self.wait_for_lines("signaled", count)
        self.submit("ONCE", "-J busy --dependency=singleton --mem=100 --wrap 'test -e go'")
        (self.site.work / "go").touch()
        for name in ("SIGS", "NEXT", "ONCE"):
            self.site.wait_for_state(self.jobs[name], "COMPLETED")
        self.note("cat signaled")


def transcript(site):
    session = Session(site)
    session.submissions()
    session.listings()
    session.changes()
    return session.transcript
