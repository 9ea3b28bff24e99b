using System.Text.Json;

namespace RaftCluster.Chaos.Drills;

/// <summary>The procedures of <c>backup.md</c> that save, undo and restore.</summary>
internal static class BackupProcedures
{
    private const string Saving = "backup.md#saving";
    private const string Restoring = "backup.md#restoring";
    private const string RowsLater = "../replicate/leaderless-repair.md#backups-of-sharded-tables";
    private const string Undoing = "backup.md#undoing-a-wrong-write-or-delete";

    public static IReadOnlyList<Procedure> All { get; } =
    [
        new("restore-backup", [Saving, Restoring], RestoreAsync),
        new("restore-rows-later", [RowsLater], RestoreRowsLaterAsync),
        new("save-during-outage", [], SaveDuringOutageAsync),
        new("undo", [Undoing], UndoAsync),
    ];

    /// <summary>The manual's examples of <c>curl</c> have no token, and don't fail for an error.</summary>
    private static ShellCommand WithToken(Drill drill, ShellCommand curl) =>
        curl.Plus($"--fail -sS -H 'Authorization: Bearer {drill.Access.AdminToken}'");

    private static async Task RestoreAsync(Drill drill)
    {
        var (saving, page, desk) = (drill.Page(Saving), drill.Page(Restoring), drill.Operator);
        _ = await drill.Access.CreateAsync("retired", "write");
        _ = await desk.RunAsync(saving["raftctl backup save monday"]);
        _ = await desk.RunAsync(saving["raftctl put"]);
        await drill.Rows.WriteAsync();
        _ = await desk.RunAsync(saving["raftctl backup save tuesday"]);
        _ = await desk.RunAsync(saving["raftctl backup verify"]);
        _ = await desk.RunAsync(WithToken(drill, saving["curl"].For(("n2", drill.AnyVoter))));

        // Wednesday's file is not restored, but it lies beside the others.
        var saved = drill.Rows.Mark();
        await drill.Rows.WriteAsync();
        await drill.Access.RevokeAsync("retired");
        _ = await desk.RunAsync(
            saving["raftctl backup save tuesday"].Replace(("tuesday", "wednesday"), ("monday", "tuesday"))
        );

        var first = await NewCluster.ReplaceAllAsync(
            drill,
            "monday.raftbackup",
            "tuesday.raftbackup",
            "wednesday.raftbackup"
        );
        _ = await first.RunAsync(page["raftctl backup restore"].For(("r1", first)));
        drill.Rows.GoBackTo(saved);
        first.Start(page["raftcluster-node --node r1"].For(("r1", first)).With(first.Protection));
        foreach (var (name, zone) in ((string[])["r2", "r3"]).Zip(Drill.Zones.Skip(1)))
        {
            var host = await drill.AddHostAsync(HostRole.Voter, zone);
            host.Start(page[$"raftcluster-node --node {name}"].For((name, host), ("r1", first)).With(host.Protection));
        }

        await drill.CompleteAsync();
        _ = (await desk.RunAsync(WithToken(drill, page["curl"].For(("r2", drill.Voters[1]))))).Find("hello");
    }

    private static async Task RestoreRowsLaterAsync(Drill drill)
    {
        var (page, desk) = (drill.Page(RowsLater), drill.Operator);
        await drill.Rows.WriteAsync();
        _ = await desk.RunAsync(
            drill.Page(Saving)["raftctl backup save monday"].Replace(("monday.raftbackup", "monday.backup"))
        );
        _ = await NewCluster.RestoreAsync(drill, page["raftctl backup restore"].Replace(("n1", "r1")), "monday.backup");
        _ = await desk.RunAsync(page["raftctl table placement"]);
        _ = await desk.RunAsync(page["raftctl backup load"]);
    }

    /// <summary>Two voters come back without their disks, and the backup must come from the third.</summary>
    private static async Task SaveDuringOutageAsync(Drill drill)
    {
        var saving = drill.Page(Saving);
        await drill.Rows.WriteAsync();
        await RecoveryProcedures.SpreadAsync(drill);

        // The empty nodes come first by name. A voter in the learner's zone has only some of the partitions.
        var survivor = drill
            .Voters.Where(voter => voter.Zone != drill.Learner.Zone)
            .MaxBy(voter => voter.Id, StringComparer.Ordinal)!;
        await drill.Rows.CheckReplicaAsync(survivor);
        await drill.RetireAsync(drill.Learner, drill.Replica);
        var emptied = drill.Voters.FindAll(voter => voter != survivor);
        await Task.WhenAll(emptied.Select(voter => voter.LoseDiskAsync()));
        var members = string.Join(',', drill.Voters.Select(voter => $"{voter.Id}={voter.Url}/{voter.Peer}"));
        emptied.ForEach(voter =>
            voter.Start(voter.Unit.Without("--join").With($"--members {members} --first-start all"))
        );
        foreach (var voter in drill.Voters)
        {
            await drill.ReportsAsync(
                voter,
                "no leader",
                status => status.GetProperty("leader").ValueKind == JsonValueKind.Null
            );
        }

        var save = saving["raftctl backup save monday"].Replace(("monday", "rescue"));
        _ = await drill.Operator.RunAsync(save.Plus("--timeout 2s") with { ExitCode = 4 });
        _ = await drill.Operator.RunAsync(save.Plus(saving.Says("--local")));
        var verified = await drill.Operator.RunAsync(OfRescue(saving["raftctl backup verify"]));
        DrillException.ThrowUnless(
            verified.Find(@"(?m)^made .* by (\S+),") == survivor.Id,
            $"only {survivor} has rows, but the backup is another node's:\n{verified.All}"
        );
        _ = await NewCluster.RestoreAsync(
            drill,
            OfRescue(drill.Page(Restoring)["raftctl backup restore"]),
            "rescue.raftbackup"
        );

        static ShellCommand OfRescue(ShellCommand command) =>
            command.Replace(("monday.raftbackup tuesday.raftbackup", "rescue.raftbackup"));
    }

    private static async Task UndoAsync(Drill drill)
    {
        var (page, desk) = (drill.Page(Undoing), drill.Operator);
        foreach (var command in page.Required)
        {
            _ = await desk.RunAsync(
                command.Has("curl") ? WithToken(drill, command.For(("n1", drill.AnyVoter))) : command
            );
        }

        _ = (await desk.RunAsync("raftctl get prices/tea")).Find(@"\A4\s*\z");

        // The restore behind --archive repeats this revocation, in a revision that the live cluster lacks.
        _ = await drill.Access.CreateAsync("careless", "write");
        await drill.Rows.WriteAsync();
        _ = await desk.RunAsync(page["date"]);
        _ = await desk.RunAsync(page["raftctl delete"].Replace(("prices/", Ledger.Prefix)));
        await drill.Access.RevokeAsync("careless");
        await drill.ArchivedAsync();
        _ = await desk.RunAsync(
            page["raftctl undo", 1]
                .Replace(("prices/", Ledger.Prefix))
                .Plus($"{page.Says("--archive")} /backups {await ArchiveProcedures.HistoryOptionAsync(drill)}")
        );
    }
}
