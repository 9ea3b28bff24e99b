using System.Security.Cryptography;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>
/// The Raft log in append-only files of checksummed records. Appenders put entries into memory and return; one thread
/// writes all that has gathered and syncs it once. The files' format is in docs/internals/formats/log.md.
/// </summary>
/// <remarks>
/// This part opens the log, and appends and truncates in memory. The other parts are the writer thread (Writing), the
/// group commit of one batch (Batch), the removal of old segments (Compaction), failure and shutdown (Closing), reads
/// (Reading), the reset after a snapshot (Reset), and files that disappear (Loss).
/// </remarks>
public sealed partial class SegmentedLog : IRaftLog
{
    private readonly SegmentedLogOptions _options;
    private readonly Action<int, string> _fatal;

    // Guards all fields below. It is never held across a disk call.
    private readonly object _gate = new();

    // Where the synced entries are on disk, the terms of all entries, and the newest entries, cached in memory.
    private readonly LogIndex _index;
    private TermIndex _terms;
    private RecentEntries _recent;

    // The callers that wait for an index to be on disk, and the entries that are not being written yet.
    private readonly SyncWaiters _waiters = new();
    private List<Pending> _pending = [];

    private long _lastIndex;
    private long _firstIndex;
    private long _syncedIndex;

    private SegmentedLog(
        LogRecovery recovered,
        SegmentFactory factory,
        SegmentWriter writer,
        SegmentedLogOptions options,
        Action<int, string> fatal,
        PinnedDirectory? directory
    )
    {
        _directory = directory;
        _options = options;
        _fatal = fatal;
        _factory = factory;
        _writer = writer;
        _index = recovered.Index;
        _terms = recovered.Terms;
        ConfigurationsAtStart = recovered.Configurations;

        // The floor is the index before the first entry, whose term is still known.
        _firstIndex = _terms.Floor + 1;
        _lastIndex = _terms.Last;
        _syncedIndex = _terms.Last;
        _recent = new RecentEntries(_lastIndex + 1, options.MemoryBytes);
        _thread = new Thread(WriteLoop) { IsBackground = true, Name = "raft-log" };
    }

    /// <summary>The first index that can be read; <see cref="LastIndex"/> + 1 if the log is empty.</summary>
    public long FirstIndex => Volatile.Read(ref _firstIndex);

    public long LastIndex => Volatile.Read(ref _lastIndex);

    /// <summary>The index up to which the log is on disk.</summary>
    public long SyncedIndex => Volatile.Read(ref _syncedIndex);

    /// <inheritdoc cref="LogRecovery.Configurations"/>
    internal IReadOnlyList<(long Index, long Term)> ConfigurationsAtStart { get; }

    /// <summary>Opens the log in <paramref name="folder"/>, or creates one there. Reads and checks all of it.</summary>
    /// <param name="folder">
    /// The folder, made when it is missing; also the <see cref="VoteStore"/>'s, which is opened first.
    /// </param>
    /// <param name="fatal">
    /// Called at most once, with an <see cref="ExitCode"/> and a line that names file, offset and error, when the disk
    /// fails or what is on it is damaged. Default: <see cref="FailStop.Now"/>. When it returns, every later call throws
    /// <see cref="LogFailedException"/>.
    /// </param>
    /// <param name="mayBeGone">
    /// Whether the log may be missing although this node has voted, because a damaged one was set aside.
    /// </param>
    /// <exception cref="LogFailedException">The delegate returned.</exception>
    public static SegmentedLog Open(
        string folder,
        SegmentedLogOptions options,
        Action<int, string>? fatal = null,
        bool mayBeGone = false
    ) => Open(folder, options, fatal ?? FailStop.Now, LocalDisk.Instance, RandomSalt, mayBeGone);

    public long BytesFrom(long index)
    {
        lock (_gate)
        {
            return _index.BytesFrom(index);
        }
    }

    public long FirstIndexRetaining(long bytes)
    {
        lock (_gate)
        {
            return _index.FirstIndexRetaining(bytes);
        }
    }

    /// <summary>An entry's term; null if the log does not know it.</summary>
    public long? TermAt(long index)
    {
        lock (_gate)
        {
            return _terms.TermAt(index);
        }
    }

    /// <summary>Appends a leader's own entry in memory, and returns its index.</summary>
    public long Append(long term, LogEntryKind kind, ReadOnlyMemory<byte> payload)
    {
        lock (_gate)
        {
            ThrowIfUnusable();
            CheckEntry(term, _terms.LastTerm, payload.Length);
            var index = _lastIndex + 1;
            AddEntry(new LogEntry(index, term, kind, payload));
            WakeWriter();
            return index;
        }
    }

    /// <summary>
    /// Stores a leader's entries on a follower, and completes when the log is on disk up to <paramref name="last"/>;
    /// with false if that entry was truncated. No entry up to <paramref name="committed"/> may be replaced.
    /// </summary>
    public ValueTask<bool> StoreAsync(ReadOnlySpan<LogEntry> entries, long last, long committed)
    {
        List<SyncWaiter>? truncatedWaiters;
        ValueTask<bool> stored;
        var writesHere = false;
        lock (_gate)
        {
            truncatedWaiters = AddMissing(entries, committed);
            stored = WaitForSync(last, onWriter: true);
            // If the writer thread sleeps, write on this thread, which saves a thread switch. That is not possible
            // while another caller is writing, or while a reset of the log has yet to reach the disk.
            var mayWriteHere = _isWriterAsleep && !_callerIsWriting && _pendingReset is null;
            if (_pending.Count > 0 && mayWriteHere)
            {
                writesHere = true;
                _callerIsWriting = true;
                TakePending();
            }
            else
            {
                WakeWriter();
            }
        }

        // The entries that these callers waited for were replaced, and will never be on disk.
        Complete(truncatedWaiters, synced: false);
#if CHAOS
        if (writesHere && StateMachine.Mutant.Is(StateMachine.Mutant.AcknowledgeBeforeFlush))
        {
            // A follower that syncs on this thread can't respond before the sync, however early its waiter completes.
            BackgroundTasks.Forget("log write", OnFailure.EndNode, Task.Run(WriteOnCallerThread));
            return stored;
        }

#endif
        if (writesHere)
        {
            WriteOnCallerThread();
        }

        return stored;
    }

    /// <summary>Completes when the log is on disk up to an index; with false if that entry was truncated.</summary>
    public ValueTask<bool> SyncAsync(long index)
    {
        if (index <= SyncedIndex && Volatile.Read(ref _failure) is null)
        {
            return new ValueTask<bool>(true);
        }

        lock (_gate)
        {
            ThrowIfUnusable();
            return WaitForSync(index, onWriter: false);
        }
    }

    internal static SegmentedLog Open(
        string folder,
        SegmentedLogOptions options,
        Action<int, string> fatal,
        IDisk disk,
        Func<ulong> salts,
        bool mayBeGone = false
    )
    {
        options.Check();
        PinnedDirectory? directory = null;
        try
        {
            disk.CreateFolder(folder);
            directory = disk.Pin(folder);
            folder = directory?.Path ?? folder;

            // An earlier process's last renames and deletions may be in the page cache only, and this one depends on
            // them.
            disk.SyncFolder(folder);

            // The factory prepares a spare file in the background, and reports errors to the log, which is created
            // later.
            SegmentedLog? log = null;
            var factory = new SegmentFactory(disk, folder, options, salts, failure => log?.Fail(failure));
            var recovered = LogRecovery.Run(disk, folder, options.FirstSequence);

            // A log that has lost its end looks like one that was never longer. The sync marker, a file beside the
            // log, knows how far it was synced, and Check throws if the log ends before that.
            if (recovered.Index.Segments is [.., var last])
            {
                options.SyncMarker?.Check(last, recovered.Terms.Last);
            }

            var writer = LogOpening.Prepare(disk, folder, recovered, factory, options, mayBeGone);
            log = new SegmentedLog(recovered, factory, writer, options, fatal, directory);
            log._thread.Start();
            return log;
        }
        catch (Exception thrown) when (thrown is DiskException or LogDamageException)
        {
            directory?.Dispose();
            throw LogFaults.Stop(fatal, thrown);
        }
    }

    /// <summary>
    /// A random number for a segment's checksums, so that old data in a reused file never matches them.
    /// </summary>
    private static ulong RandomSalt()
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        RandomNumberGenerator.Fill(bytes);
        return BitConverter.ToUInt64(bytes);
    }

    private static void CheckEntry(long term, long previousTerm, int length)
    {
        Invariant.Holds(term >= 1 && term >= previousTerm, "terms must not decrease along the log");
        Invariant.Holds(length <= LogRecord.MaximumLength, "a log entry must fit into one record");
    }

    /// <summary>
    /// Waits until an index is on disk; false if it was truncated. With <c>onWriter</c>, the caller continues on the
    /// thread that has synced it. Called under the lock.
    /// </summary>
    private ValueTask<bool> WaitForSync(long index, bool onWriter)
    {
        if (index > _lastIndex)
        {
            return new ValueTask<bool>(false);
        }

        if (index <= _syncedIndex)
        {
            return new ValueTask<bool>(true);
        }

        return _waiters.Add(index, onWriter).Task;
    }

    /// <summary>Adds those of a leader's entries that the log lacks, and truncates conflicting ones.</summary>
    /// <returns>The waiters for truncated entries; null for none.</returns>
    private List<SyncWaiter>? AddMissing(ReadOnlySpan<LogEntry> entries, long committed)
    {
        ThrowIfUnusable();
        var present = CountPresent(entries, committed);
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.Mutant.TruncateOnRepeat))
        {
            present = 0;
        }

#endif
        if (present == entries.Length)
        {
            return null;
        }

        var missing = entries[present..];
        CheckConsecutive(missing);
        var truncatedWaiters = missing[0].Index <= _lastIndex ? TruncateFrom(missing[0].Index) : null;
        foreach (ref readonly var entry in missing)
        {
            AddEntry(entry);
        }

        return truncatedWaiters;
    }

    /// <summary>
    /// How many of <paramref name="entries"/>, from the first on, the log has with the same term, or has dropped.
    /// </summary>
    private int CountPresent(ReadOnlySpan<LogEntry> entries, long committed)
    {
        var present = 0;
        for (; present < entries.Length && entries[present].Index <= _lastIndex; present++)
        {
            var entry = entries[present];

            // An entry below the floor was compacted, so it is committed, and counts as present. Any other entry with a
            // different term conflicts, and the log will be truncated there.
            if (entry.Index >= _terms.Floor && _terms.TermAt(entry.Index) != entry.Term)
            {
                Invariant.Holds(
                    entry.Index > committed && entry.Index >= _firstIndex,
                    "a committed entry must never be replaced by one of another term"
                );
                break;
            }
        }

        return present;
    }

    private void CheckConsecutive(ReadOnlySpan<LogEntry> entries)
    {
        Invariant.Holds(entries[0].Index <= _lastIndex + 1, "entries must follow the log without a gap");
        var next = entries[0].Index;
        var term = _terms.TermAt(entries[0].Index - 1) ?? 0;
        foreach (ref readonly var entry in entries)
        {
            Invariant.Holds(entry.Index == next++, "a leader's entries must have consecutive indexes");
            CheckEntry(entry.Term, term, entry.Payload.Length);
            term = entry.Term;
        }
    }

    private void AddEntry(in LogEntry entry)
    {
        _pending.Add(new Pending(entry, _terms.LastTerm));
        _recent.Add(entry);
        _terms.Add(entry.Term);
        Volatile.Write(ref _lastIndex, entry.Index);
    }

    /// <summary>
    /// Truncates the log in memory. On disk, the record that replaces the first truncated entry has the same effect.
    /// </summary>
    /// <returns>The waiters for truncated entries.</returns>
    private List<SyncWaiter> TruncateFrom(long index)
    {
        _index.TruncateFrom(index);
        _recent.TruncateFrom(index);
        _terms.TruncateFrom(index);
        Volatile.Write(ref _syncedIndex, Math.Min(_syncedIndex, index - 1));
        Volatile.Write(ref _lastIndex, index - 1);

        // A batch may be on its way to the disk right now. Its entries from this index on must not count as synced.
        _truncatedDuringBatch = Math.Min(_truncatedDuringBatch, index);
        var truncatedWaiters = new List<SyncWaiter>();
        _waiters.TakeFrom(index, truncatedWaiters);
        return truncatedWaiters;
    }

    private static void Complete(List<SyncWaiter>? waiters, bool synced)
    {
        foreach (var waiter in waiters ?? [])
        {
            waiter.Complete(synced);
        }
    }

    /// <summary>An entry that is not written yet. Its record also stores the term of the entry before it.</summary>
    private readonly record struct Pending(LogEntry Entry, long PreviousTerm);
}
