using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Faults;

/// <summary>Simulates a power loss on nodes.</summary>
internal static class PowerCut
{
    /// <summary>
    /// Cuts the power of all given nodes at once: first the disks, so that syncs in progress fail halfway, and then the
    /// processes. The disks are then mounted again, which replays their journals.
    /// </summary>
    public static async Task AllAtOnceAsync(NodeGroup group, IReadOnlyList<NodeProcess> victims)
    {
        using var together = new Barrier(victims.Count);
        await Task.WhenAll(
            victims.Select(victim =>
                Task.Factory.StartNew(
                    () =>
                    {
                        together.SignalAndWait();
                        group.VolumeOf(victim).CutPower();
                        victim.Kill();
                    },
                    CancellationToken.None,
                    TaskCreationOptions.LongRunning,
                    TaskScheduler.Default
                )
            )
        );
        foreach (var victim in victims)
        {
            await victim.GoneAsync();
            await group.VolumeOf(victim).UnmountAsync();
            await group.VolumeOf(victim).MountAsync();
        }
    }
}
