using System.Globalization;
using System.Text.Json;

namespace RaftCluster.Chaos.Drills;

/// <summary>The procedures of <c>archive.md</c>. The archive is a directory, because a drill has no bucket.</summary>
internal static class ArchiveProcedures
{
    private const string InTime = "archive.md#point-in-time-restore";
    private const string Revoked = "archive.md#revoked-access-stays-revoked";
    private const string Encryption = "archive.md#encryption";

    // The key pair of the examples in age's specification stands in for the program age-keygen.
    private const string Identity = "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX";
    private const string Recipient = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";

    public static IReadOnlyList<Procedure> All { get; } =
    [
        new("restore-to-time", [InTime, "backup.md#scheduled-backups"], RestoreToTimeAsync),
        new("restore-twice", [], RestoreTwiceAsync),
        new("restore-encrypted", [Encryption], RestoreEncryptedAsync),
    ];

    /// <summary>
    /// The option that chooses the running cluster among the archive's incarnations, as <c>list</c> names it.
    /// </summary>
    public static async Task<string> HistoryOptionAsync(Drill drill)
    {
        var id = (await drill.Api.RequireAsync("GET", "/v1/cluster")).Json.GetProperty("id").GetString();
        var listed = await drill.Operator.RunAsync(OfDirectory(drill, "raftctl backup list"));
        return $"{drill.Page(InTime).Says("--history")} {listed.Find($@"[\w.-]+-{id}-e\d+")}";
    }

    private static ShellCommand OfDirectory(Drill drill, string start) =>
        drill.Page(InTime)[start].Replace(("s3://vault/prod", "/backups")).Without("--s3-credentials");

    /// <summary>
    /// Segments have no leaderless rows, so this has the learner take backups until one has them all.
    /// </summary>
    private static async Task ScheduleAsync(Drill drill, string moreOptions = "")
    {
        var scheduled = drill
            .Page("backup.md#scheduled-backups")["raftcluster-node"]
            .Replace(("1h", "2s"), ("23", "1000"));
        var learner = drill.Learner;
        await drill.Rows.WriteAsync();
        var written = DateTimeOffset.UtcNow;
        await learner.StopAsync();
        learner.Start(scheduled.Replace(("raftcluster-node …", learner.Unit.Text)).Plus(moreOptions));
        await drill.ReportsAsync(
            learner,
            "a backup of the leaderless tables",
            status =>
                status.GetProperty("backup").TryGetProperty("at", out var at)
                && at.ValueKind == JsonValueKind.String
                && at.GetDateTimeOffset() > written
        );
    }

    /// <summary>
    /// A leaked token deletes rows and creates another token. Returns the restore to just before that.
    /// </summary>
    private static async Task<ShellCommand> SufferLeakAsync(Drill drill, string name)
    {
        var leaked = await drill.Access.CreateAsync(name, "admin");
        _ = drill.Access.SignIn(name);
        await ScheduleAsync(drill);
        await drill.Rows.WriteAsync(Ledger.WithLeader);
        var before = DateTimeOffset.UtcNow.ToString("yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'", CultureInfo.InvariantCulture);
        drill.Operator.Write("leaked-token", leaked);
        _ = await drill.Operator.RunAsync($"raftctl delete --prefix {Ledger.Prefix} --token-file leaked-token");
        _ = await drill.Access.CreateAsync("intruder", "admin");
        drill.Access.Bar("intruder");
        await drill.Access.RevokeAsync(name);
        await drill.Access.DenyAsync(name);
        await drill.ArchivedAsync();

        var history = await HistoryOptionAsync(drill);
        _ = await drill.Operator.RunAsync(OfDirectory(drill, "raftctl backup verify").Plus(history));
        return OfDirectory(drill, "raftctl backup restore").With($"--to-time {before} {history}");
    }

    private static async Task RestoreToTimeAsync(Drill drill)
    {
        _ = await drill.Access.CreateAsync("tuned", "write");
        var restore = await SufferLeakAsync(drill, "leaked");
        _ = await drill.Operator.RunAsync("raftctl token set tuned --limit open=1000");
        await drill.ArchivedAsync();

        var printed = await NewCluster.RestoreAsync(drill, restore);
        _ = drill.Page(Revoked).Says("Enable the rest");
        _ = await drill.Operator.RunAsync(printed.Find("To enable it: (raftctl token enable tuned)"));
        await drill.Access.CheckAsync(drill.AnyVoter);
        _ = printed.Find("(?m)^disabled +token leaked was deleted");
        _ = printed.Find("(?m)^access +revocations are known up to");
    }

    /// <summary>The first restore's cluster revokes a token, and then the same point is restored again.</summary>
    private static async Task RestoreTwiceAsync(Drill drill)
    {
        _ = await drill.Access.CreateAsync("suspect", "write");
        var restore = await SufferLeakAsync(drill, "stolen");
        _ = await NewCluster.RestoreAsync(drill, restore);
        await drill.ArchivedAsync();
        await drill.Access.RevokeAsync("suspect");
        await drill.ArchivedAsync();
        _ = await NewCluster.RestoreAsync(drill, restore);
    }

    private static async Task RestoreEncryptedAsync(Drill drill)
    {
        var page = drill.Page(Encryption);
        var recipients = page["raftcluster-node"].ValueOf("--backup-recipients")!;
        drill.Operator.Write("key.txt", Identity);
        drill.Learner.Write(recipients, Recipient);
        await ScheduleAsync(drill, $"--backup-recipients {recipients}");
        await drill.Rows.WriteAsync(Ledger.WithLeader);
        await drill.ArchivedAsync();

        var restore = page["raftctl backup restore"].Plus(await HistoryOptionAsync(drill));
        _ = page.Says("Without a matching key, they exit with code 2");
        _ = await drill.Operator.RunAsync(restore.Without("--identity") with { ExitCode = 2 });
        _ = await NewCluster.RestoreAsync(drill, restore, "key.txt");
    }
}
