namespace RaftCluster.Chaos.Drills;

/// <summary>The procedures of <c>backup.md</c> that use <c>raftctl recover</c>.</summary>
internal static class RecoveryProcedures
{
    private const string Loss = "backup.md#permanent-loss-of-a-majority";
    private const string Joining = "backup.md#letting-the-other-nodes-join";
    private const string Afterwards = "../replicate/leaderless-repair.md#after-raftctl-recover";
    private const string Volumes = "backup.md#three-volumes-that-were-taken-seconds-apart";

    public static IReadOnlyList<Procedure> All { get; } =
    [
        new("recover-majority", [Loss, Joining], drill => LoseMajorityAsync(drill, isLearnerAhead: false)),
        new("recover-from-learner", [Loss], drill => LoseMajorityAsync(drill, isLearnerAhead: true)),
        new("recover-snapshots", [Volumes], RecoverSnapshotsAsync),
    ];

    /// <summary>
    /// A write is acknowledged by two replicas. This gives it to the third too, so that any one may survive.
    /// </summary>
    public static async Task SpreadAsync(Drill drill)
    {
        foreach (var table in Ledger.WithoutLeader)
        {
            _ = await drill.Operator.RunAsync($"raftctl table compare {table}");
        }
    }

    /// <summary>
    /// Copies the data directories of hosts to the operator's machine, each under a path that is new.
    /// </summary>
    public static async Task<Dictionary<Host, string>> CollectAsync(Drill drill, IEnumerable<Host> hosts)
    {
        var copies = hosts.ToDictionary(host => host, host => $"/mnt/{host.Id}-{drill.Chance.Next(1_000_000)}");
        foreach (var (host, copy) in copies)
        {
            await host.CopyAsync(host.Data, drill.Operator, copy);
        }

        return copies;
    }

    public static ShellCommand On(ShellCommand recover, Dictionary<Host, string> copies) =>
        recover.With($"--data {string.Join(',', copies.Values)}");

    /// <summary>
    /// Follows the steps after <c>recover</c>. All nodes are stopped, and the lost ones are out of service.
    /// </summary>
    public static async Task RestartAsync(Drill drill, Dictionary<Host, string> copies, ShellOutput printed)
    {
        var chosen = printed.Find(@"DONE\. (\S+) is now node");
        var first = copies.Single(copy => copy.Value == chosen).Key;
        _ = drill.Page(Loss).Says("copy it back beside the original");
        await drill.Operator.CopyAsync(chosen, first, chosen);
        if (first.Role == HostRole.Learner)
        {
            _ = drill.Page(Loss).Says("without `--promote never`");
            first.Role = HostRole.Voter;
            Array.ForEach(["promote", "backup-folder", "archive-every"], name => first.Settings.Remove(name));
        }

        await drill.RetireAsync(drill.Replica);
        await NewCluster.StartAsync(drill, first, printed);
        _ = drill.Page(Loss).Says("get the newest version of each row that any of the directories has");
        await drill.Rows.CheckAsync(first, Ledger.Leaderless);
        var moveAside = drill.Page(Joining)["cd "];
        foreach (var other in drill.Hosts.Where(host => host != first))
        {
            _ = await other.RunAsync(moveAside.Replace(("/data/n1", other.Data)));
        }

        await NewCluster.CompleteAsync(drill, first, printed);
        _ = await drill.Operator.RunAsync(drill.Page(Afterwards)["raftctl placement resume"]);
    }

    private static async Task LoseMajorityAsync(Drill drill, bool isLearnerAhead)
    {
        var (page, learner) = (drill.Page(Loss), drill.Learner);
        var survivor = drill.Pick(drill.Voters.FindAll(voter => voter.Zone != learner.Zone));
        await drill.Rows.WriteAsync();
        await SpreadAsync(drill);

        // A learner has no leaderless rows. Whichever survivor is ahead has the last writes to the other tables.
        var (behind, ahead) = isLearnerAhead ? (survivor, learner) : (learner, survivor);
        await behind.KillAsync();
        await drill.Rows.WriteAsync(Ledger.WithLeader);
        await drill.Rows.CheckReplicaAsync(ahead);
        var lost = drill.Voters.FindAll(voter => voter != survivor);
        await Task.WhenAll(lost.Select(voter => voter.LoseDiskAsync()));
        await drill.RetireAsync(lost);

        _ = page.Says("Stop all nodes of the old cluster");
        await Task.WhenAll(drill.Hosts.Select(host => host.StopAsync()));
        var copies = await CollectAsync(drill, [survivor, learner]);
        _ = (await drill.Operator.RunAsync(On(page["raftctl recover"], copies))).Find("NOTHING WAS CHANGED");
        await RestartAsync(drill, copies, await drill.Operator.RunAsync(On(page["raftctl recover", 1], copies)));

        _ = (await drill.Operator.RunAsync($"raftctl table placement {Ledger.Sharded}")).Find(
            "have lost most of their"
        );
        await AcceptLossAsync(drill);
    }

    private static async Task RecoverSnapshotsAsync(Drill drill)
    {
        _ = await drill.Access.CreateAsync("departed", "write");
        await drill.Rows.WriteAsync();
        var certain = drill.Rows.Mark();
        Dictionary<Host, string> copies = [];
        foreach (var voter in drill.Voters)
        {
            // A copy of a frozen node's files is what a snapshot of its volume would have.
            _ = await voter.RunAsync($"kill -STOP {voter.Node!.ProcessId}");
            copies[voter] = (await CollectAsync(drill, [voter]))[voter];
            _ = await voter.RunAsync($"kill -CONT {voter.Node.ProcessId}");
            await drill.Rows.WriteAsync();
        }

        // Only this backup has the revocation.
        var later = $"later-{drill.Chance.Next(1_000_000)}";
        await drill.Access.RevokeAsync("departed");
        _ = await drill.Operator.RunAsync($"mkdir {later} && raftctl backup save {later}/all.raftbackup");

        await drill.RetireAsync(drill.Learner);
        await drill.Replica.KillAsync();
        await Task.WhenAll(drill.Voters.Select(voter => voter.LoseDiskAsync()));
        drill.Rows.MayHaveLostSince(certain);
        foreach (var (voter, copy) in copies)
        {
            await drill.Operator.CopyAsync(copy, voter, voter.Data);
        }

        var backups = $"{drill.Page(Loss).Says("--backups")} {later}";
        var printed = await drill.Operator.RunAsync(On(drill.Page(Volumes)["raftctl recover"], copies).Plus(backups));
        _ = printed.Find("(?m)^disabled +token departed was deleted");
        await RestartAsync(drill, copies, printed);

        // Two of the three volumes lack writes that the newest one knows of.
        _ = drill.Page(Volumes).Says("you must [accept the loss]");
        await AcceptLossAsync(drill);
    }

    private static Task AcceptLossAsync(Drill drill)
    {
        var page = drill.Page(Afterwards);
        var accept = page["raftctl table compare"].Replace(("TABLE", Ledger.Sharded)) with { ExitCode = null };
        _ = page.Says("It exits with code 4 until");
        return drill.UntilAsync(
            "the loss is accepted, and all replicas are compared",
            async () =>
            {
                var result = await drill.Operator.RunAsync(accept);
                DrillException.ThrowUnless(result.ExitCode is 0 or 4, $"'{accept}' failed: {result.All}");
                await Task.Delay(TimeSpan.FromSeconds(result.ExitCode == 0 ? 0 : 1));
                return result.ExitCode == 0 ? null : result.All;
            }
        );
    }
}
