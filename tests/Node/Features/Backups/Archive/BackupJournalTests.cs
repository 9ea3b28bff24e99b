using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Backups.Archive;

/// <summary>The file in which a node records where its backups come from.</summary>
public sealed class BackupJournalTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void Journal_survives_a_torn_line_and_forgets_only_files_that_are_gone()
    {
        var files = Enumerable
            .Range(0, 3001)
            .Select(revision => ArchivedFile.Parse($"c-n1-e1-20270101T000000000Z-r{revision}.raftbackup", "", 1)!)
            .ToList();
        var lines = files.SkipLast(1).Select(file => $"\nOwn {file.Name}");
        File.WriteAllText(_folder.Sub(BackupJournal.FileName), string.Concat(lines) + "\nFor");
        var journal = new BackupJournal(_folder.Path);
        journal.Claim(files[^1]);
        Assert.Equal(FileVerdict.Own, new BackupJournal(_folder.Path).VerdictOf(files[^1]));

        journal.Update(
            new Dictionary<ArchivedFile, FileVerdict> { [files[1]] = FileVerdict.Foreign },
            isGone: name => name != files[0].Name
        );
        Assert.Equal(
            [FileVerdict.Own, FileVerdict.Foreign, null, FileVerdict.Own],
            files[..3].Append(files[^1]).Select(new BackupJournal(_folder.Path).VerdictOf)
        );
    }

    [Theory, InlineData(false), InlineData(true)]
    public void Old_segments_in_a_journal_of_0_4_0_cost_no_memory(bool isReversed)
    {
        const int segments = 50_000;
        static ArchivedFile Segment(string node, int revision) =>
            new("", "", $"c-{node}-e1-", BackupHeader.Segment, DateTimeOffset.UnixEpoch, revision - 1, revision, 9);
        var revisions = Enumerable.Range(2, segments - 1);
        var lines = (isReversed ? revisions.Reverse() : revisions).Select(at => $"\nOwn {Segment("n1", at).Name}");
        var (half, other) = (Segment("n1", 1), Segment("n2", 5));
        var path = _folder.Sub(BackupJournal.FileName);
        var start = $"\nUnproven {other.Name}\nOwn {half.Name}\nLength -1 {half.Name}\n{new string('\0', 10_000)}";
        File.WriteAllText(path, start + string.Concat(lines));

        var journal = new BackupJournal(_folder.Path);
        var before = GC.GetAllocatedBytesForCurrentThread();
        Assert.True(journal.HasManySegments);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 4 << 20);

        const int oldestNamed = segments - BackupJournal.RecentFiles + 1;
        ArchivedFile[] files = [Segment("n1", oldestNamed - 1), Segment("n1", oldestNamed), Segment("n1", segments)];
        Assert.Equal([null, FileVerdict.Own, FileVerdict.Own], files.Select(journal.VerdictOf));
        Assert.Equal(FileVerdict.Unproven, journal.VerdictOf(Segment("n2", 4)));
        Assert.True(journal.IsIncomplete(half));

        journal.Claim(Segment("n1", segments + 1));
        Assert.InRange(File.ReadAllLines(path).Length, BackupJournal.RecentFiles, BackupJournal.RecentFiles + 10);
    }
}
