using System.Collections.Immutable;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replay;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Core.Backups;

/// <summary>A full backup and the increments on top of it, in order.</summary>
internal sealed class BackupChain
{
    private BackupChain(ImmutableArray<string> files, ImmutableArray<BackupHeader> headers)
    {
        Files = files;
        Headers = headers;
    }

    /// <summary>The files.</summary>
    public ImmutableArray<string> Files { get; }

    /// <summary>
    /// Whether <see cref="Assemble"/> leaves the file with the rows of tables without a leader empty.
    /// </summary>
    public bool SkipsCopies { get; set; }

    /// <summary>The header of each file.</summary>
    public ImmutableArray<BackupHeader> Headers { get; }

    /// <summary>Reads the headers of the files, and checks that each continues where the previous one ends.</summary>
    /// <exception cref="BackupException">
    /// A file is not a backup, its header is damaged, or there is a gap between two files.
    /// </exception>
    /// <exception cref="IOException">One can't be read.</exception>
    public static BackupChain Read(IEnumerable<string> files)
    {
        ImmutableArray<string> all = [.. files];
        var headers = ImmutableArray.CreateBuilder<BackupHeader>();
        foreach (var file in all)
        {
            using var reader = BackupReader.Open(file);
            var next = reader.Header;
            if (
                FindOrderError(
                    file,
                    next,
                    headers.Count == 0 ? null : (all[headers.Count - 1], headers[^1]),
                    headers.FirstOrDefault()
                ) is
                { } error
            )
            {
                throw new BackupException(error, ExitCode.Usage);
            }

            headers.Add(next);
        }

        return new BackupChain(all, headers.ToImmutable());
    }

    /// <summary>Reads and checks all files, without assembling a store.</summary>
    /// <exception cref="BackupException">A file is damaged.</exception>
    public void CheckBytes()
    {
        foreach (var file in Files)
        {
            using var reader = BackupReader.Open(file);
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
    /// <param name="upTo">The revision to stop at; null for the last one there is.</param>
    /// <returns>The store's applied position.</returns>
    /// <exception cref="BackupException">A file is damaged, or does not match its header.</exception>
    /// <exception cref="StorageException">
    /// The disk failed, or the files make no store that this version can use.
    /// </exception>
    /// <exception cref="IOException">The disk failed.</exception>
    public AppliedPosition Assemble(string folder, long? upTo)
    {
        if (upTo < Headers[0].Revision || upTo > Headers[^1].Revision)
        {
            throw new BackupException(
                $"revision {upTo} is not in them: they go from {Headers[0].Revision} to {Headers[^1].Revision}",
                ExitCode.Usage
            );
        }

        Unpack(folder);
        for (var at = 1; at <= LastFileIndexFor(upTo); at++)
        {
            var copies = Path.Combine(folder, CopiesFile.Name);
            if (Headers[at].Revision > upTo && File.Exists(copies))
            {
                // Keep the earlier rows too, because the increment lacks the tables that were dropped after the target
                // revision.
                File.Move(copies, Path.Combine(folder, CopiesFile.Earlier));
            }

            Apply(Files[at], folder, upTo ?? long.MaxValue);
        }

        return RowStore.PositionOf(folder);
    }

    /// <summary>The index of the last file that is needed to reach a revision; pass null for all revisions.</summary>
    public int LastFileIndexFor(long? upTo) =>
        Math.Min(Files.Length - 1, Headers.TakeWhile(header => header.Revision < (upTo ?? long.MaxValue)).Count());

    private static string? FindOrderError(
        string file,
        BackupHeader next,
        (string File, BackupHeader Header)? before,
        BackupHeader? first
    )
    {
        if (before is not { } previous || first is null)
        {
            return next.IsIncrement
                ? $"{file} is an increment since revision {next.Since}: name the full backup it builds on first"
                : null;
        }

        if (!next.IsIncrement)
        {
            return $"{file} is a full backup, and only the first file may be one";
        }

        if (next.ClusterId != first.ClusterId || next.Epoch != first.Epoch)
        {
            return $"{file} is of cluster {next.ClusterId}, epoch {next.Epoch}, and those before it of {first.ClusterId}, epoch {first.Epoch}";
        }

        if (next.Since > previous.Header.Revision)
        {
            return $"revisions {previous.Header.Revision + 1} to {next.Since} are missing: {previous.File} ends at {previous.Header.Revision}, "
                + $"and {file} builds on {next.Since}";
        }

        if (next.Revision < previous.Header.Revision || next.Index < previous.Header.Index)
        {
            return $"{file} ends at revision {next.Revision}, and {previous.File} before it at {previous.Header.Revision}: name them in their order";
        }

        // Writes to tables without a leader create no revisions, so compare the times.
        if (next.HasReplicas && next.Index == previous.Header.Index && next.CreatedAt < previous.Header.CreatedAt)
        {
            return $"{file} has older rows of tables without a leader than {previous.File} before it: name them in their order";
        }

        return null;
    }

    private void Unpack(string folder)
    {
        var disk = LocalDisk.Instance;
        disk.CreateFolder(folder);
        using (var reader = BackupReader.Open(Files[0]))
        {
            reader.ReadFiles(file => Open(folder, file, FileMode.CreateNew));
        }

        foreach (var file in Headers[0].Files)
        {
            using var written = disk.Open(Path.Combine(folder, file.Name), DiskOpen.ReadWrite);
            written.Sync();
        }

        disk.SyncFolder(folder);
        var found = RowStore.PositionOf(folder);
        if (found != Headers[0].Position)
        {
            throw new BackupException(
                $"{Files[0]} holds rows that stand at revision {found.Revision} with state hash {found.StateHash}, and says revision "
                    + $"{Headers[0].Revision} with {Headers[0].StateHash}"
            );
        }
    }

    private Stream Open(string folder, BackupFile file, FileMode mode)
    {
        var stream = new FileStream(Path.Combine(folder, file.Name), mode, FileAccess.Write);
        if (SkipsCopies && file.Name == CopiesFile.Name)
        {
            stream.Dispose();
            return Stream.Null;
        }

        return stream;
    }

    private void Apply(string file, string folder, long upTo)
    {
        using var reader = BackupReader.Open(file);
        // An increment has all rows of tables without a leader, so it overwrites the earlier file.
        reader.Copies = copies => Open(folder, copies, FileMode.Create);
        using var store = HistoryReplay.Open(folder);
        try
        {
            using var tolerance = Invariant.Tolerate();
            new IncrementReplay(reader, store, upTo).Run();
        }
        catch (HistoryMismatchException other)
        {
            throw new BackupException($"{file} does not continue what is before it: {other.Message}");
        }
        catch (InvariantException malformed)
        {
            throw new BackupException($"{file} holds what this version can't read: {malformed.Message}");
        }
    }
}
