using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>
/// Stores the term and the vote in a small file beside the log's segments. The file has two copies, which are written
/// and synced one after the other, so a crash leaves at least one intact. A missing vote file next to a log with
/// entries counts as damage, and so does a missing log next to a used vote file: a node must not start empty under its
/// old name.
/// </summary>
public sealed class VoteStore : IVoteStore
{
    private IDiskFile _file;
    private readonly Action<int, string> _fatal;
    private readonly Lock _gate = new();
    private LogFailedException? _failure;

    // Replaced after the write is on disk. Every response includes the term, so readers must not wait for a disk that
    // hangs.
    private volatile Saved _saved = new(default);

    private VoteStore(IDiskFile file, Action<int, string> fatal)
    {
        _file = file;
        _fatal = fatal;
    }

    public long Term => _saved.Vote.Term;

    public ReadOnlyMemory<byte> VotedFor => _saved.Vote.VotedFor;

    /// <summary>
    /// Whether one of the two copies was unreadable or outdated at opening, and was rewritten from the other. That
    /// follows a crash, or is a sign of a failing disk.
    /// </summary>
    public bool WasRepaired { get; private set; }

    /// <summary>
    /// Opens the vote in <paramref name="folder"/>, or makes a new one there. To be called before
    /// <see cref="SegmentedLog.Open(string, SegmentedLogOptions, Action{int, string}?, bool)"/>.
    /// </summary>
    /// <param name="folder">The log's folder; made when it is missing.</param>
    /// <param name="fatal">
    /// Called at most once, with an <see cref="ExitCode"/> and a line, when the disk fails or the vote is damaged.
    /// Default: <see cref="FailStop.Now"/>. When it returns, every later <see cref="Save"/> throws
    /// <see cref="LogFailedException"/>.
    /// </param>
    /// <exception cref="LogFailedException">The delegate returned.</exception>
    public static VoteStore Open(string folder, Action<int, string>? fatal = null) =>
        Open(folder, fatal ?? FailStop.Now, LocalDisk.Instance);

    /// <summary>Replaces the term and the vote together, and returns when they are on disk.</summary>
    public void Save(long term, ReadOnlySpan<byte> votedFor)
    {
        lock (_gate)
        {
            if (_failure is { } failure)
            {
                throw new LogFailedException(failure.ExitCode, failure.Message);
            }

            var before = _saved.Vote;
            Invariant.Holds(term >= before.Term, "a node's term must not decrease");
            Invariant.Holds(votedFor.Length <= Vote.MaximumName, "the candidate's name must fit into the vote file");
            if (term == before.Term && votedFor.SequenceEqual(before.VotedFor.Span))
            {
                return;
            }

            var vote = new Vote(before.Sequence + 1, term, votedFor.ToArray());
            try
            {
                WriteCopy(_file, vote, offset: 0);
                WriteCopy(_file, vote, VoteFile.SecondCopyOffset);
            }
            catch (DiskException thrown)
            {
                _failure = LogFaults.Stop(_fatal, thrown);
                throw _failure;
            }

            _saved = new Saved(vote);
        }
    }

    /// <summary>Closes the file. Nothing is left to write.</summary>
    public void Dispose() => _file.Dispose();

    /// <summary>Writes the file again if it is missing or differs from memory, and returns whether it did.</summary>
    /// <exception cref="DiskException">The disk failed.</exception>
    internal bool Restore(IDisk disk, string folder)
    {
        lock (_gate)
        {
            var vote = _saved.Vote;
            var (first, second) = VoteFile.ReadCopies(_file);
            if (_file.IsAtPath && first?.Sequence == vote.Sequence && second?.Sequence == vote.Sequence)
            {
                return false;
            }

            var lost = _file;
            _file = Create(disk, folder, vote);
            lost.Dispose();
            disk.SyncFolder(folder);
            return true;
        }
    }

    internal static VoteStore Open(string folder, Action<int, string> fatal, IDisk disk)
    {
        try
        {
            disk.CreateFolder(folder);
            if (!disk.List(folder).Contains(LogFolder.Vote))
            {
                RequireEmptyLog(disk, folder);
                Create(disk, folder, vote: default).Dispose();
                disk.SyncFolder(folder);
            }

            var store = new VoteStore(disk.Open(Path.Combine(folder, LogFolder.Vote), DiskOpen.ReadWrite), fatal);
            store.Load();
            return store;
        }
        catch (Exception thrown) when (thrown is DiskException or LogDamageException)
        {
            throw LogFaults.Stop(fatal, thrown);
        }
    }

    /// <summary>Creates the file. The rename makes it appear complete or not at all.</summary>
    private static IDiskFile Create(IDisk disk, string folder, in Vote vote)
    {
        var file = disk.Open(Path.Combine(folder, LogFolder.NewVote), DiskOpen.Create);
        try
        {
            WriteCopy(file, vote, offset: 0);
            WriteCopy(file, vote, VoteFile.SecondCopyOffset);
            file.Rename(Path.Combine(folder, LogFolder.Vote));
            return file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    private static void RequireEmptyLog(IDisk disk, string folder)
    {
        var segments = LogFolder.Segments(disk, folder);
        if (segments.Count == 0)
        {
            return;
        }

        // A crash during the first start leaves only the first segment, without entries. It then has zeros where the
        // first record would be, or a mark (a record that only says that the log is synced).
        using var file = disk.Open(Path.Combine(folder, LogFolder.SegmentName(segments[0])), DiskOpen.Read);
        Span<byte> begin = stackalloc byte[LogRecord.HeaderBytes];
        var read = file.Read(SegmentHeader.RecordsBegin, begin);
        var hasEntries = begin[..read].ContainsAnyExcept((byte)0) && begin[LogRecord.KindAt] != LogRecord.Mark;
        if (segments.Count > 1 || segments[0] != LogFolder.FirstOfLog(segments[0]) || hasEntries)
        {
            throw new LogDamageException(
                Path.Combine(folder, LogFolder.Vote),
                offset: 0,
                index: null,
                "it is missing, although the Raft log has entries; a node that forgot its vote could vote twice in a "
                    + "term"
            );
        }
    }

    private static void WriteCopy(IDiskFile file, in Vote vote, long offset)
    {
        Span<byte> bytes = stackalloc byte[VoteFile.CopyBytes];
        VoteFile.Write(bytes, vote, offset);
        file.Write(offset, bytes);
        file.Sync();
    }

    /// <summary>
    /// Reads the vote, and rewrites both copies before it is used, because the one that was read may be in the page
    /// cache only.
    /// </summary>
    private void Load()
    {
        var (first, second) = VoteFile.ReadCopies(_file);
        var vote = VoteFile.Newest(_file, first, second);
#if CHAOS
        if (Mutant.Is(Mutant.ForgetVote) && vote.Term > 0)
        {
            vote = vote with { Term = vote.Term - 1, VotedFor = default };
        }

#endif
        _saved = new Saved(vote);

        // Each save has the next sequence number, and an unreadable copy is null. Equal numbers mean equal copies.
        if (first?.Sequence == second?.Sequence)
        {
            // The second copy may have reached only the page cache, if the process ended or its sync failed.
            WriteCopy(_file, vote, offset: 0);
            WriteCopy(_file, vote, VoteFile.SecondCopyOffset);
            return;
        }

        // The stale copy first, so that at no moment both are at risk.
        WasRepaired = true;
        var firstIsNewest = first?.Sequence == vote.Sequence;
        WriteCopy(_file, vote, firstIsNewest ? VoteFile.SecondCopyOffset : 0);
        WriteCopy(_file, vote, firstIsNewest ? 0 : VoteFile.SecondCopyOffset);
    }

    /// <summary>The saved vote, boxed so that it can be replaced atomically.</summary>
    private sealed class Saved(Vote vote)
    {
        public Vote Vote { get; } = vote;
    }
}
