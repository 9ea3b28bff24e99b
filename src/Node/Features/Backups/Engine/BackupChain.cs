using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Shared;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replay;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Backups;

internal sealed record ChainFile(BackupInput Input, BackupHeader Header);

/// <summary>
/// The files of one restore or verification, in order: a full backup, and the increments and segments on top of it.
/// <see cref="Assemble"/> unpacks the full backup into a folder, and replays the others onto it. Each file is streamed
/// once, and no copy of it is kept.
/// </summary>
/// <remarks>
/// An increment has the revisions since an earlier backup. Tables without a leader have no revisions, so a full backup
/// and each increment have all their rows, which go into a separate file in that folder. A segment is a small, frequent
/// increment without those rows.
/// </remarks>
/// <param name="inputs">The files. Each continues the one before it.</param>
internal sealed class BackupChain(IReadOnlyList<BackupInput> inputs, RestoreTarget target)
{
    /// <summary>How many files are opened early, so that a bucket's latency is not paid for each segment.</summary>
    private const int OpenedAhead = 8;

    // The header of the last file that the user has named, even beyond the target; null for the files of an archive.
    private BackupHeader? _lastNamed;
    private BackupHeader? _lastRead;
    private ChainFile? _firstWithHistoryId;

    // The file that is being read, and how many came before it. Another thread reads these for the progress.
    private volatile BackupReader? _reader;
    private volatile int _filesRead;

    /// <summary>
    /// Whether <see cref="Assemble"/> leaves the file with the rows of tables without a leader empty.
    /// </summary>
    public bool SkipsLeaderlessRows { get; set; }

    /// <summary>
    /// The full backup and the increments that were read. The last one has supplied the rows of tables without a
    /// leader.
    /// </summary>
    public List<ChainFile> Backups { get; } = [];

    /// <summary>The timelines of the files that were read. Of those that end in one timeline, it has the last.</summary>
    public Dictionary<ulong, Timelines> Timelines { get; } = [];

    public int Segments { get; private set; }

    /// <summary>The header of the last file that was named, or else of the last that was read.</summary>
    public BackupHeader Last => _lastNamed ?? _lastRead!;

    /// <summary>How many files and bytes were read so far, and the maximum of each. Any thread may ask.</summary>
    public (int Files, int MaxFiles, long Bytes, long MaxBytes) Progress =>
        (
            _filesRead,
            inputs.Count,
            inputs.Take(_filesRead).Sum(input => input.Bytes) + (_reader?.Offset ?? 0),
            inputs.Sum(input => input.Bytes)
        );

    /// <summary>Reads the headers of files that the user has named, and checks that they lead to the target.</summary>
    /// <exception cref="BackupException">
    /// A file is not a backup, its header is damaged, there is a gap between two files, or the target is outside them.
    /// </exception>
    /// <exception cref="IOException">One can't be read.</exception>
    public static BackupChain OfFiles(IReadOnlyList<BackupInput> files, RestoreTarget target)
    {
        var headers = new List<BackupHeader>();
        foreach (var file in files)
        {
            var next = file.ReadHeader();
            var error =
                headers.Count == 0
                    ? FindFirstFileError(file.Name, next)
                    : FindOrderError(file.Name, next, (files[headers.Count - 1].Name, headers[^1]), headers[0]);
            if (error is not null)
            {
                throw new BackupException(error, ExitCode.Usage);
            }

            headers.Add(next);
        }

        var first = headers[0];
        var last = headers[^1];
        if (target.Excludes(first) || target.Revision > last.Revision || target.Time > last.CreatedAt)
        {
            var range = new Archive.RestorableRange(first.Revision, last.Revision, first.CreatedAt, last.CreatedAt);
            var span = target.Time is null ? $"go from {range.From} to {range.To}" : $"cover {range}";
            throw new BackupException($"{target} is not in these backups: they {span}", ExitCode.Usage);
        }

        // The files that end before the target, and the one that has it.
        var needed = headers.TakeWhile(header => header.Revision < (target.Revision ?? long.MaxValue)).Count() + 1;
        return new BackupChain([.. files.Take(needed)], target) { _lastNamed = last };
    }

    /// <summary>Reads and checks the files, without assembling a store.</summary>
    /// <exception cref="BackupException">A file is damaged.</exception>
    public void CheckBytes()
    {
        foreach (var (_, reader) in ReadFiles())
        {
            if (reader.Header.IsIncrement)
            {
                new IncrementReplay(reader, target: null).Run();
            }
            else
            {
                reader.ReadFiles(static _ => Stream.Null);
            }
        }
    }

    /// <summary>Assembles the store from the files, checking them on the way, and syncs it to disk.</summary>
    /// <param name="folder">The target folder, which must not exist yet.</param>
    /// <returns>The store's applied position.</returns>
    /// <exception cref="BackupException">A file is damaged, or does not match its header.</exception>
    /// <exception cref="StorageException">
    /// The disk failed, or the files make no store that this version can use.
    /// </exception>
    /// <exception cref="IOException">The disk failed.</exception>
    public AppliedPosition Assemble(string folder)
    {
        // The store stays open, because a flush for each segment would leave thousands of tiny files.
        HistoryReplay? store = null;
        try
        {
            foreach (var (name, reader) in ReadFiles())
            {
                if (reader.Header.IsIncrement)
                {
                    Apply(name, reader, folder, store ??= HistoryReplay.Open(folder));
                }
                else
                {
                    Unpack(name, reader, folder);
                }
            }

            store?.Flush();
        }
        finally
        {
            store?.Dispose();
        }

        return RowStore.PositionOf(folder);
    }

    /// <summary>Why a named file can't start a chain; null if it can.</summary>
    private static string? FindFirstFileError(string file, BackupHeader header) =>
        header.IsIncrement
            ? $"{file} is an incremental backup since revision {header.Since}: name the full backup it builds on first"
            : null;

    /// <summary>Why a named file can't follow the one before it; null if it can.</summary>
    private static string? FindOrderError(
        string file,
        BackupHeader next,
        (string File, BackupHeader Header) previous,
        BackupHeader first
    )
    {
        if (!next.IsIncrement)
        {
            return $"{file} is a full backup, and only the first file may be a full backup";
        }

        if (next.ClusterId != first.ClusterId || next.Epoch != first.Epoch)
        {
            return $"{file} is from cluster {next.ClusterId}, epoch {next.Epoch}, but the files before it are from "
                + $"{first.ClusterId}, epoch {first.Epoch}";
        }

        if (next.Since > previous.Header.Revision)
        {
            return $"revisions {previous.Header.Revision + 1} to {next.Since} are missing: "
                + $"{previous.File} ends at {previous.Header.Revision}, "
                + $"and {file} builds on {next.Since}";
        }

        if (next.Revision < previous.Header.Revision || next.Index < previous.Header.Index)
        {
            return $"{file} ends at revision {next.Revision}, but the preceding file {previous.File} ends at "
                + $"{previous.Header.Revision}: list the files from oldest to newest";
        }

        // Writes to leaderless tables make no log entries, so only the times order two files at one index.
        var isOlder = previous.Header.IsProvenNewerThan(next) || next.CreatedAt < previous.Header.CreatedAt;
        if (next.HasLeaderlessRows && isOlder && !next.IsProvenNewerThan(previous.Header))
        {
            return $"{file} has older rows of leaderless tables than {previous.File} before it: list the files from "
                + "oldest to newest";
        }

        return null;
    }

    /// <summary>Opens one file after the other, up to the first that ends after the target.</summary>
    private IEnumerable<(string Name, BackupReader Reader)> ReadFiles()
    {
        var opened = new Queue<Stream>();
        try
        {
            while (_filesRead < inputs.Count && (_lastRead is null || !target.Excludes(_lastRead)))
            {
                while (opened.Count < Math.Min(OpenedAhead, inputs.Count - _filesRead))
                {
                    opened.Enqueue(inputs[_filesRead + opened.Count].OpenStream());
                }

                var input = inputs[_filesRead];
                using var reader = input.Open(opened.Dequeue());
                CheckHistoryId(new ChainFile(input, reader.Header));
                _reader = reader;
                _lastRead = reader.Header;
                Timelines[_lastRead.Timelines.Last.Id] = _lastRead.Timelines;
                if (reader.Header.IsSegment)
                {
                    Segments++;
                }
                else
                {
                    Backups.Add(new ChainFile(input, reader.Header));
                }

                yield return (input.Name, reader);
                _reader = null;
                _filesRead++;
            }
        }
        finally
        {
            foreach (var stream in opened)
            {
                stream.Dispose();
            }
        }
    }

    /// <summary>
    /// Rejects a file whose history id differs from that of an earlier file. The id is random, and tells apart clusters
    /// with the same cluster id. <see cref="Assemble"/> would also notice such a file by its state hash, but
    /// <see cref="CheckBytes"/> computes none.
    /// </summary>
    private void CheckHistoryId(ChainFile file)
    {
        if (file.Header.HistoryId is not { } id)
        {
            return;
        }

        var first = _firstWithHistoryId ??= file;
        if (id != first.Header.HistoryId)
        {
            throw FaultyFile.Error(
                file.Input.Name,
                $"is from another cluster than {first.Input.Name}, although their cluster ids are " + "equal"
            );
        }
    }

    /// <summary>Writes a full backup's files into the folder, syncs them, and checks their position.</summary>
    private void Unpack(string name, BackupReader reader, string folder)
    {
        var disk = LocalDisk.Instance;
        var header = reader.Header;
        disk.CreateFolder(folder);
        using (reader)
        {
            reader.ReadFiles(file => IsOfStore(file) ? CreateFile(folder, file, FileMode.CreateNew) : Stream.Null);
        }

        if (reader.LeaderlessReadAt is { } readAt && readAt > target.Time)
        {
            throw FaultyFile.Error(
                name,
                "has rows of leaderless tables that were read as late as "
                    + $"{Archive.RestorableRange.Format(readAt)}, which is after {target}: use an earlier backup, a "
                    + "later time or --to-revision",
                ExitCode.Usage
            );
        }

        foreach (var file in header.Files.Where(IsOfStore))
        {
            using var written = disk.Open(Path.Combine(folder, file.Name), DiskOpen.ReadWrite);
            written.Sync();
        }

        disk.SyncFolder(folder);
        var found = RowStore.PositionOf(folder);
        if (found != header.Position)
        {
            throw FaultyFile.Error(
                name,
                $"holds rows at revision {found.Revision} with state hash {found.StateHash}, but its header "
                    + $"says revision {header.Revision} with {header.StateHash}"
            );
        }
    }

    private static bool IsOfStore(BackupFile file) => file.Name != AccessSummary.FileName;

    /// <summary>Creates a file in the folder. One whose rows are skipped is created too, but stays empty.</summary>
    private Stream CreateFile(string folder, BackupFile file, FileMode mode)
    {
        var stream = new FileStream(Path.Combine(folder, file.Name), mode, FileAccess.Write);
        if (SkipsLeaderlessRows && file.Name == ReplicasFile.Name)
        {
            stream.Dispose();
            return Stream.Null;
        }

        return new LargeFileStream(stream);
    }

    /// <summary>Replays an increment or a segment onto the store.</summary>
    /// <remarks>
    /// An increment also brings a new file with all rows of the tables without a leader. There are three cases:
    /// <list type="number">
    /// <item>The restore includes the whole increment. The new file replaces the previous backup's.</item>
    /// <item>
    /// The restore stops inside it, as at revision 120 of 100 to 150. Both files stay, because the new one lacks a
    /// table that was dropped at 130.
    /// </item>
    /// <item>The new rows were read after the target's time. Only the previous backup's file stays.</item>
    /// </list>
    /// </remarks>
    private void Apply(string name, BackupReader reader, string folder, HistoryReplay store)
    {
        var leaderlessRows = Path.Combine(folder, ReplicasFile.Name);
        var earlierRows = Path.Combine(folder, ReplicasFile.Earlier);
        var mayEndAfterTarget = !reader.Header.IsSegment && (target.Time is not null || target.Excludes(reader.Header));
        if (mayEndAfterTarget && File.Exists(leaderlessRows))
        {
            // Which case applies is known only after the replay, so set the previous backup's file aside.
            DirectoryEntries.Move(leaderlessRows, earlierRows, overwrite: true);
        }

        reader.OpenLeaderlessTarget = file => CreateFile(folder, file, FileMode.Create);
        try
        {
            new IncrementReplay(reader, store, target).Run();
            store.AddTimelines(reader.Header.Timelines);
        }
        catch (HistoryMismatchException other)
        {
            throw FaultyFile.Error(name, $"does not continue the preceding backup: {other.Message}");
        }
        catch (Exception malformed) when (malformed is ExpectationException or InvariantException)
        {
            throw FaultyFile.Error(name, $"contains data that this version can't read: {malformed.Message}");
        }

        var areRowsTooNew =
            !reader.Header.IsSegment && (reader.LeaderlessReadAt ?? reader.Header.CreatedAt) > target.Time;
        if (areRowsTooNew)
        {
            reader.Dispose();
            KeepEarlierRows(leaderlessRows, earlierRows);
        }
        else if (mayEndAfterTarget && !target.Excludes(reader.Header))
        {
            // The increment has turned out to end within the target.
            DirectoryEntries.Delete(earlierRows);
        }
    }

    /// <summary>
    /// Discards an increment's rows of tables without a leader, because they may have writes from after the target's
    /// time. The increment has then given only revisions, and counts as a segment.
    /// </summary>
    private void KeepEarlierRows(string leaderlessRows, string earlierRows)
    {
        if (!File.Exists(leaderlessRows) && !File.Exists(earlierRows))
        {
            return;
        }

        DirectoryEntries.Delete(leaderlessRows);
        if (File.Exists(earlierRows))
        {
            DirectoryEntries.Move(earlierRows, leaderlessRows);
        }

        Backups.RemoveAt(Backups.Count - 1);
        Segments++;
    }
}
