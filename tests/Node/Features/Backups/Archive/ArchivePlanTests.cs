using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Features.Backups.S3;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Tests.Node.Features.Backups.Archive;

/// <summary>
/// What is decided from names alone. A file is written as its node's letter and its revisions: <c>a5</c> is a full
/// backup, <c>a5-9</c> a segment, and <c>a5+9</c> an increment. Each is a second younger than the one before it.
/// </summary>
public sealed class ArchivePlanTests
{
    [Theory]
    [InlineData("a1 a1-3 a3-5", null, "a1 a1-3 a3-5")]
    [InlineData("a1 a1-3 a4 a3-5", null, "a4 a3-5")]
    [InlineData("a1 a1-3 a4 a3-5", 2L, "a1 a1-3")]
    [InlineData("a1 a1-3 b2-6 a5-8", null, "a1 a1-3 b2-6 a5-8")]
    [InlineData("a1 b1-4 a1-3 a3-5", null, "a1 a1-3 a3-5")]
    [InlineData("a1 a1-3 a1+4 a3-5 a4+6", 5L, "a1 a1+4 a3-5")]
    [InlineData("a1 a1+1 a1-2", null, "a1 a1+1 a1-2")]
    [InlineData("b1 a1 b1+1", null, "a1 b1+1")]
    [InlineData("b1 b1+1 a1", null, "a1")]
    [InlineData("a1 a1+6", 3L, "a1 a1+6")]
    [InlineData("a9 a1 a1-3", null, "a9")]
    [InlineData("a1 a1-3 a3-3 a3-3 a3-5 a5-5", null, "a1 a1-3 a3-5 a5-5")]
    [InlineData("a1 a1-3 a3-3 a3-5", 3L, "a1 a1-3 a3-3")]
    [InlineData("a1 a1-3 b2-3", null, "a1 a1-3 b2-3")]
    [InlineData("a1 a1-1 a1", null, "a1")]
    public void Plan_leads_from_the_newest_full_backup_to_the_target(string files, long? revision, string plan) =>
        Assert.Equal(plan, Describe(HistoryOf(files).Plan(new RestoreTarget(revision), _ => true)));

    [Theory]
    [InlineData("a1 a1-3 a4-5", null, "revisions 4 to 4 are missing before")]
    [InlineData("a1 a1-3 a6", 4L, "revision 4 can't be restored")]
    [InlineData("a1 a1-3", 4L, "has revisions 1 to 3")]
    [InlineData("a1-3", null, "has no full backup")]
    public void Target_in_a_gap_or_beyond_the_archive_is_rejected(string files, long? revision, string message) =>
        Assert.Contains(
            message,
            Assert.Throws<BackupException>(() => HistoryOf(files).Plan(new RestoreTarget(revision), _ => true)).Message,
            StringComparison.Ordinal
        );

    [Theory]
    [InlineData("a1 b1 a1-3 b1+3 a3-5", "a1 a1-3 a3-5")]
    [InlineData("a1 b1 a1-3 b1-5", "b1 b1-5")]
    public void Plan_falls_back_to_the_node_with_the_key_but_never_ends_early(string files, string plan) =>
        Assert.Equal(plan, Describe(HistoryOf(files).PlanForKeys(default, _ => true, file => file.Prefix == "a-e1-")));

    [Fact]
    public void Full_backup_of_a_slow_clock_gives_way_to_an_earlier_one()
    {
        var history = HistoryOf("a1 a1-3 a4 a3-5");
        var target = new RestoreTarget(Time: history.Ranges[0].ToTime);
        Assert.Equal("a1 a1-3 a3-5", Describe(history.Plan(target, full => full.Revision < 4)));
    }

    [Theory]
    [InlineData("a1 a2 a1+2", 7, "a2 a1+2")]
    [InlineData("a1 a2 a1+2", 6, "a2")]
    [InlineData("a1 a2+2 a2", 7, "a2")]
    [InlineData("a1 a2+2 a2", 6, "a2 a2+2")]
    public void Log_orders_the_backups_of_one_revision(string files, long lastIndex, string plan)
    {
        // All other files stand at entry 7.
        var last = Parse(files).Last();
        var header = BackupFiles.Header with { Leaderless = [1] };
        var history = HistoryOf(files)
            .OrderedByLogAt(last, file => header with { Index = file == last ? lastIndex : 7 });
        Assert.Equal(plan, Describe(history.Plan(default, _ => true)));
    }

    [Theory]
    [InlineData("a1 a1-3 a4 a3-5 a7", 2, true, "a1 a1-3")]
    [InlineData("b1 b1-3 b3-5 a4 a7", 2, true, "b1 b1-3")]
    [InlineData("b1 b1-3 a4 a7", 2, false, "")]
    [InlineData("b1 b1-3 a4", 2, true, "")]
    [InlineData("b1 b1-2 c3 c3-4 d5", 2, true, "b1 b1-2")]
    [InlineData("b1 b1-2 c3 c3-4 d5", 2, false, "")]
    [InlineData("a1 a1+1 b1 a1", 1, true, "a1 a1+1")]
    public void Retention_removes_what_the_retained_backups_cover(string files, int keep, bool all, string expired) =>
        Assert.Equal(expired, Expired(files, new(TimeSpan.FromSeconds(1), keep, 0) { IsArchive = all }));

    [Theory]
    [InlineData(2, 0, true, "a1 a2")]
    [InlineData(1, 2, true, "a1")]
    [InlineData(60, 0, true, "")]
    [InlineData(60, 0, false, "a1 a2 a3")]
    public void Extra_full_backups_do_not_shorten_an_archive(int every, int increments, bool all, string expired) =>
        Assert.Equal(
            expired,
            Expired("a1 a2 a3 a4 a5", new(TimeSpan.FromSeconds(every), Keep: 2, increments) { IsArchive = all })
        );

    [Fact]
    public void Retention_spares_the_newest_set_of_a_node_that_still_writes() =>
        Assert.Equal("b1 a2", Expired("b1 a2 b3 b3-4 a5", new(TimeSpan.FromHours(1), Keep: 1, 0) { IsArchive = true }));

    [Fact]
    public void Backup_after_the_clock_was_set_back_stays_the_newest()
    {
        var files = Parse("a1 a1").ToList();
        var ledger = new ArchiveLedger();
        ledger.Add(files[0], index: 1);
        ledger.EndListing(files, new([]));
        Assert.Equal(files[0], ledger.Newest);
        var isExpired = BackupRetention.Expired(files, files[0], new(TimeSpan.FromHours(1), Keep: 1, 0))!;
        Assert.DoesNotContain(files, file => isExpired(file));
    }

    [Theory, InlineData("[default]\nSECRET"), InlineData("aws_secret_access_key = SECRET")]
    public void Credentials_in_the_place_of_their_path_are_not_printed(string content)
    {
        var read = OptionReader.Read(
            [.. "--node n1 --data d --backup-url s3://b --s3-credentials".Split(' '), content],
            new Dictionary<string, string>()
        );
        var error = Assert.IsType<OptionsResult.Invalid>(read).Errors.Single();
        Assert.DoesNotContain("SECRET", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0L, 0L)]
    [InlineData(1L << 40, 1L << 40)]
    [InlineData(0L, 500L << 30)]
    public void Ten_thousand_parts_hold_a_large_backup(long expected, long actual)
    {
        var sizes = Enumerable.Range(0, 10_000).Select(part => (long)S3UploadStream.PartBytes(expected, part)).ToList();
        Assert.True(sizes.Min() >= 8 << 20 && sizes.Sum() >= actual);
    }

    [Theory]
    [InlineData("--backup-url s3://b/p --s3-credentials c --backup-folder f", "only one of them")]
    [InlineData("--backup-url s3://b/p", "--s3-credentials is missing")]
    [InlineData("--backup-url s3://b/../p --s3-credentials c", "is not s3://BUCKET/PREFIX")]
    [InlineData("--backup-url s3://b --s3-credentials c --s3-endpoint http://s3.invalid", "add --insecure")]
    [InlineData("--backup-url s3://b --s3-credentials c --s3-endpoint https://u:p@s3.invalid", "without a user")]
    [InlineData("--backup-url s3://b --s3-credentials c --s3-encryption kms", "is not AES256")]
    [InlineData("--backup-url s3://b --s3-credentials c --s3-addressing dns", "neither path nor host")]
    [InlineData("--backup-url s3://b --s3-credentials c --s3-addressing host --s3-endpoint http://[::1]", "DNS name")]
    [InlineData("--backup-folder f --s3-region r", "requires --backup-url")]
    [InlineData("--archive-every 1s", "requires --backup-folder or --backup-url")]
    public void Wrong_options_are_rejected(string options, string message)
    {
        var read = OptionReader.Read($"--node n1 --data d {options}".Split(' '), new Dictionary<string, string>());
        Assert.Contains(message, Assert.IsType<OptionsResult.Invalid>(read).Errors.Single(), StringComparison.Ordinal);
    }

    private static string Expired(string files, BackupSchedule schedule)
    {
        var ordered = ArchivedFile.InOrder(Parse(files));
        return Describe(ordered.Where(BackupRetention.Expired(ordered, Parse(files).Last(), schedule) ?? (_ => false)));
    }

    private static ArchivedHistory HistoryOf(string files) => new("history", Parse(files));

    private static IEnumerable<ArchivedFile> Parse(string files) =>
        files
            .Split(' ')
            .Select(
                (file, second) =>
                {
                    var revisions = file[1..].Split('-', '+');
                    var since = revisions.Length > 1 ? $"-since{revisions[0]}" : "";
                    var kind = file.Contains('-', StringComparison.Ordinal) ? "raftsegment" : "raftbackup";
                    var name = $"{file[0]}-e1-20270101T0000{second:d2}000Z-r{revisions[^1]}{since}.{kind}";
                    return ArchivedFile.Parse($"{file}/{name}", "history", bytes: 1)!;
                }
            );

    private static string Describe(IEnumerable<ArchivedFile> files) =>
        string.Join(' ', files.Select(file => Path.GetDirectoryName(file.Address)));
}
