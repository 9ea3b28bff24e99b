using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Consensus.Log.Simulation;

namespace RaftCluster.Tests.Consensus.Snapshots;

// Two crashes in a row, and a rebuild that begins with a note.
public sealed partial class InstallCrashTests
{
    private static readonly (Survival Survival, int Seed)[] _afterTwo =
    [
        (Survival.Nothing, 0),
        (Survival.Everything, 0),
        (Survival.Any, 3),
    ];

    [Fact, Long]
    public async Task Kill_then_power_loss_in_an_installation_leaves_old_or_new_rows()
    {
        await TwiceAsync(RunAsync, InstallAsync, CheckAsync);
    }

    [Fact, Long]
    public async Task Kill_then_power_loss_in_a_rebuild_never_mixes_two_logs()
    {
        await TwiceAsync(RebuildAsync, MendAsync, CheckRebuildAsync);
    }

    [Fact]
    public void Node_that_gave_up_its_log_counts_only_after_catching_up()
    {
        var disk = new SimulatedDisk();
        var folders = StoreFolders.Open(disk, Data);
        folders.BeginRebuild("a corrupt log");

        folders.EndRebuild();
        Assert.Throws<InvariantException>(folders.State.OnLogReturned);
        Assert.Throws<InvariantException>(folders.State.OnEmptyDirectory);
        Assert.Throws<InvariantException>(() => folders.State.OnLogMissing("no log"));
        Assert.Throws<InvariantException>(() => folders.SwitchToReplayed("store.9"));
        Assert.Equal(RebuildPhase.Clearing, StorePointer.Read(disk, Data).Phase);

        folders.State.OnLogQuarantined();
        folders.EndRebuild();
        Assert.Equal(RebuildPhase.None, StorePointer.Read(disk, Data).Phase);
    }

    [Fact]
    public async Task Crash_after_damage_was_noted_leaves_the_note_or_the_rebuild()
    {
        var finished = false;
        for (var crashAt = 1; !finished; crashAt++)
        {
            foreach (var (survival, seed) in _survivals)
            {
                var done = new Done();
                var running = new SimulatedDisk();
                await BeforeAsync(running, done);
                StoreFolders.Open(running, Data).State.OnCorruptRows("a row can't be read");

                // The note is on the disk when the process ends, whatever becomes of the machine then.
                var disk = running.AfterCrash(Survival.Nothing);
                disk.CrashAt = crashAt;
                done.Began = true;
                await UntilItEndsAsync(disk, () => MendAsync(disk, done));
                finished = !disk.HasCrashed;
                var after = disk.AfterCrash(survival, seed);
                await CheckRebuildAsync(
                    after,
                    done,
                    $"{survival} {seed} at {crashAt}\n{string.Join('\n', disk.Trace)}"
                );
                if (!done.Ended)
                {
                    var pointer = StoreFolders.Open(after, Data).Pointer;
                    Assert.True(pointer.Phase == RebuildPhase.DamageRecorded || pointer.HasAside, $"{pointer}");
                    Assert.Equal("a row can't be read", pointer.Reason);
                }
            }
        }
    }

    /// <summary>
    /// Kills a story at each call in turn, and each going on with it by a loss of power at each call in turn.
    /// </summary>
    /// <param name="begin">The story.</param>
    /// <param name="goOn">What the next start does with what it finds.</param>
    /// <param name="check">What must hold then.</param>
    private static async Task TwiceAsync(
        Func<SimulatedDisk, Done, Task> begin,
        Func<SimulatedDisk, Done, Task> goOn,
        Func<SimulatedDisk, Done, string, Task> check
    )
    {
        var survivedOnce = false;
        for (var killAt = 1; !survivedOnce; killAt++)
        {
            var (killed, doneFirst) = (new SimulatedDisk { CrashAt = killAt }, new Done());
            await UntilItEndsAsync(killed, () => begin(killed, doneFirst));
            survivedOnce = !killed.HasCrashed;
            if (!doneFirst.Before)
            {
                continue; // Nothing was begun yet that could be gone on with.
            }

            var survived = false;
            for (var crashAt = 1; !survived; crashAt++)
            {
                var (disk, done) = (killed.AfterProcessEnd(), doneFirst with { });
                disk.CrashAt = crashAt;
                await UntilItEndsAsync(disk, () => goOn(disk, done));
                survived = !disk.HasCrashed;
                foreach (var (after, way) in disk.AfterCrashes(_afterTwo))
                {
                    await check(
                        after,
                        done with
                        { },
                        $"killed at {killAt}\n{string.Join('\n', killed.Trace)}\nthen {way} at {crashAt}\n{string.Join('\n', disk.Trace)}"
                    );
                }
            }
        }
    }
}
