using System.Runtime.CompilerServices;
using System.Text;
using DotNext.IO.Log;
using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using DotNext.Net.Cluster.Consensus.Raft.StateMachine;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.StateMachine;
using LogEntry = RaftCluster.Node.Consensus.Log.LogEntry;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// Adapts this project's log, term and vote to DotNext's <see cref="IPersistentState"/>. That interface has an internal
/// setter, so outside its assembly it can be implemented only by a subclass of <see cref="WriteAheadLog"/> that
/// implements it again. Nothing of that base class is used, so its constructor, which creates files and threads, never
/// runs.
/// </summary>
/// <remarks>
/// DotNext is "the library" below, and its <c>IAuditTrail</c> is the log. The library calls these methods on each role:
/// <code>
/// a voter       UpdateTermAsync, IsVotedFor, UpdateVotedForAsync
/// a candidate   IncrementTermAsync; and when it has won, AppendAsync with an empty entry
/// a leader      AppendAsync with one entry, ReadAsync in each round; CommitAsync if it is the only voter
/// a follower    AppendAsync with the leader's entries, CommitAsync
/// </code>
/// </remarks>
internal sealed class PersistentLog : WriteAheadLog, IPersistentState
{
    // Serializes changes of the term and the vote, and the appends that must check the term.
    private Lock _termLock = null!;
    private IRaftLog _log = null!;
    private IVoteStore _votes = null!;
    private CommitProgress _progress = null!;
    private ConfigurationStore _configurations = null!;
    private QuorumRules _quorum = null!;

    // The library passes no candidate's name to this class, so SetCandidate hands it over in the async context.
    private AsyncLocal<CandidateRequest?> _candidateRequest = null!;

    // This node's name in UTF-8, which is how a vote is stored.
    private byte[] _self = [];

    // Completed and replaced whenever the term rises.
    private TaskCompletionSource _nextTerm = null!;
    private long _leaderTerm;
    private volatile bool _isSavingVote;

    // The compiler requires a constructor. It is never called.
    private PersistentLog()
        : base(null!, null!) { }

    /// <summary>
    /// Wraps a log and a vote. It runs no constructor and no field initializer, so it sets the fields itself.
    /// </summary>
    public static PersistentLog Create(
        string self,
        IRaftLog log,
        IVoteStore votes,
        CommitProgress progress,
        ConfigurationStore configurations,
        QuorumRules quorum
    )
    {
        var shell = (PersistentLog)RuntimeHelpers.GetUninitializedObject(typeof(PersistentLog));
        shell._self = Encoding.UTF8.GetBytes(self);
        shell._candidateRequest = new AsyncLocal<CandidateRequest?>();
        shell._configurations = configurations;
        shell._quorum = quorum;
        shell._termLock = new Lock();
        shell._log = log;
        shell._votes = votes;
        shell._progress = progress;
        shell._nextTerm = NewSource();
        return shell;
    }

    /// <summary>
    /// The last term in which this node was elected; 0 for none. A proposal carries it, and never the current term. For
    /// example, a leader of term 3 learns of term 4, and still looks like a leader until the library steps down. It
    /// must not append entries of term 4 meanwhile.
    /// </summary>
    public long LeaderTerm => Volatile.Read(ref _leaderTerm);

    /// <summary>
    /// The position before the first entry of the log. It is committed, because only committed entries are compacted or
    /// come in a snapshot.
    /// </summary>
    public LogPosition Floor
    {
        get
        {
            while (true)
            {
                var floor = _log.FirstIndex - 1;
                if (_log.TermAt(floor) is { } term)
                {
                    return new LogPosition(floor, term);
                }

                // The log was compacted further between the two reads.
            }
        }
    }

    /// <summary>
    /// Records the candidate for the duration of one vote call into the library. Votes are stored by the candidate's
    /// name, because its address, by which the library knows it, may pass to another node.
    /// </summary>
    /// <param name="last">The last entry of its log.</param>
    public void SetCandidate(string candidate, long term, LogPosition last) =>
        _candidateRequest.Value = new CandidateRequest(Encoding.UTF8.GetBytes(candidate), term, last);

    /// <summary>
    /// Called when the library considers an election won, but the votes are not a majority of the newest configuration.
    /// The election is void.
    /// </summary>
    public Action? OnElectionVoid { get; set; }

    private bool IsElected => LeaderTerm > 0 && LeaderTerm == _votes.Term;

    /// <summary>Whether this node stands, or stood, for election in the current term.</summary>
    public bool VotedForSelf => _votes.VotedFor.Span.SequenceEqual(_self);

    /// <summary>Whether a new term or vote is being written.</summary>
    public bool IsSavingVote => _isSavingVote;

    /// <summary>Completes when this node's term rises.</summary>
    public Task NextTerm => Volatile.Read(ref _nextTerm).Task;

    /// <summary>Called before a vote is stored, including this node's vote for itself.</summary>
    public Action? BeforeVote { get; set; }

    /// <summary>
    /// Called first when this node starts an election. <see cref="RaftNode"/> then restores the timeout that it has set
    /// to zero to trigger the election.
    /// </summary>
    public Action? BeforeElection { get; set; }

    long IPersistentState.Term => _votes.Term;

    int IPersistentState.Version => 0;

    /// <summary>Whether the log has an entry with this index and a different term.</summary>
    public bool Contradicts(in LogEntry entry) => _log.TermAt(entry.Index) is { } term && term != entry.Term;

    /// <summary>Starts a term in which this node, the only voter, leads without an election.</summary>
    public void LeadAlone()
    {
        SaveTerm(_votes.Term + 1, _self);
        _leaderTerm = _votes.Term;
        AppendEmpty(_votes.Term);
    }

    long IAuditTrail.LastEntryIndex => _log.LastIndex;

    long IAuditTrail.LastCommittedEntryIndex => _progress.Committed;

    Task IAuditTrail.InitializeAsync(CancellationToken token) => Task.CompletedTask;

    // Despite its name, this says whether the candidate may get the vote: none is cast yet, or it went to this
    // candidate.
    bool IPersistentState.IsVotedFor(in ClusterMemberId id)
    {
        var vote = _votes.VotedFor.Span;
        return vote.IsEmpty || vote.SequenceEqual(CandidateName);
    }

    // Starts this node's own election: the next term, with a vote for itself.
    ValueTask<long> IPersistentState.IncrementTermAsync(ClusterMemberId member, CancellationToken token)
    {
        BeforeElection?.Invoke();
        lock (_termLock)
        {
            SaveTerm(_votes.Term + 1, _self);
            return ValueTask.FromResult(_votes.Term);
        }
    }

    ValueTask IPersistentState.UpdateTermAsync(long term, bool resetLastVote, CancellationToken token)
    {
        // If a suitable candidate has brought the new term, the library will store the vote for it next. So save both
        // in one disk write. Should the library reject the candidate after all, the stored vote is merely unused.
        byte[] vote = [];
        if (_candidateRequest.Value is { } request && request.Term == term && IsCandidateUpToDate(request.Last))
        {
            vote = request.Candidate;
        }

        RaiseTerm(term, vote);
        return ValueTask.CompletedTask;
    }

    /// <summary>
    /// Records a vote for the current leader. A node that has lost its disk can't know whether it has already voted in
    /// this term, and must not vote a second time.
    /// </summary>
    public void AssumeVotedFor(string leader)
    {
        lock (_termLock)
        {
            if (_votes.VotedFor.IsEmpty)
            {
                _votes.Save(_votes.Term, Encoding.UTF8.GetBytes(leader));
            }
        }
    }

    /// <summary>Adopts a later term that another node has reported.</summary>
    public void RaiseTerm(long term) => RaiseTerm(term, vote: []);

    private void RaiseTerm(long term, ReadOnlySpan<byte> vote)
    {
        lock (_termLock)
        {
            // A vote belongs to its term. A new term replaces it, and within a term it is kept.
            if (term > _votes.Term)
            {
                SaveTerm(term, vote);
            }
        }
    }

    // Stores the vote for the current candidate, unless UpdateTermAsync has stored it together with the term.
    ValueTask IPersistentState.UpdateVotedForAsync(ClusterMemberId member, CancellationToken token)
    {
        lock (_termLock)
        {
            var vote = _votes.VotedFor.Span;
            Invariant.Holds(vote.IsEmpty || vote.SequenceEqual(CandidateName), "a node may vote only once in a term");
            if (vote.IsEmpty)
            {
                SaveVote(_votes.Term, CandidateName);
            }
        }

        return ValueTask.CompletedTask;
    }

    /// <summary>
    /// A leader's own entry. Rejected when its term has passed: the log may hold a later leader's entries by now.
    /// </summary>
    ValueTask<long> IAuditTrail<IRaftLogEntry>.AppendAsync<TEntry>(TEntry entry, CancellationToken token)
    {
        lock (_termLock)
        {
            if (entry.Term != _votes.Term)
            {
                return ValueTask.FromException<long>(new NotLeaderException());
            }

            // This project's own entries: writes, and changes of the members.
            if (entry is ProposedEntry proposed)
            {
                StoreIfConfiguration(_log.LastIndex + 1, entry.Term, proposed.Kind, proposed.Payload);
                proposed.Appended(_log.Append(entry.Term, proposed.Kind, proposed.Payload));
                return ValueTask.FromResult(proposed.Index);
            }

            // The library appends an empty entry when it considers an election won, so this is where the win is
            // checked.
            Invariant.Holds(entry is EmptyLogEntry, "the Raft library may append only a new leader's empty entry");
            if (!_quorum.IsElected(entry.Term))
            {
                // The library counted the votes by an outdated list of members. The candidate must start again, which
                // it does not do by itself.
                OnElectionVoid?.Invoke();
                return ValueTask.FromException<long>(new NotLeaderException());
            }

            Volatile.Write(ref _leaderTerm, entry.Term);
            return ValueTask.FromResult(AppendEmpty(entry.Term));
        }
    }

    /// <summary>
    /// Appends a leader's entries on a follower. It completes when they, and all before them, are on disk.
    /// </summary>
    async ValueTask IAuditTrail<IRaftLogEntry>.AppendAsync<TEntry>(
        ILogEntryProducer<TEntry> entries,
        long startIndex,
        bool skipCommitted,
        CancellationToken token
    )
    {
        var last = startIndex - 1 + entries.RemainingCount;
        var received = entries.RemainingCount > 0 ? new LogEntry[entries.RemainingCount] : [];
        for (var count = 0; count < received.Length && await entries.MoveNextAsync(); count++)
        {
            Invariant.Holds(entries.Current is RaftEntry, "entries must arrive through RaftCluster's own transport");
            received[count] = ((RaftEntry)(object)entries.Current).Entry;
            Invariant.Holds(
                received[count].Index == startIndex + count,
                "each received entry must have the expected index"
            );
        }

        await StoreAsync(received, last);
    }

    /// <summary>
    /// Appends a leader's entries without the library, if they follow this log's last entry, and both that entry and
    /// this node are of the leader's term. Null if not. A vote raises the term under the same lock before it compares
    /// the logs, so it either counts these entries or keeps them out.
    /// </summary>
    public ValueTask? TryContinue(long term, LogEntry[] entries, LogPosition previous)
    {
        lock (_termLock)
        {
            var continues = previous == new LogPosition(_log.LastIndex, term) && _log.TermAt(previous.Index) == term;
            return continues && _votes.Term == term
                ? new ValueTask(StoreAsync(entries, previous.Index + entries.Length))
                : null;
        }
    }

    private async Task StoreAsync(LogEntry[] received, long last)
    {
        foreach (var entry in received)
        {
            StoreIfConfiguration(entry.Index, entry.Term, entry.Kind, entry.Payload);
        }

        // Sync even for an empty request. An earlier request may have been interrupted between append and sync, and
        // this response acknowledges everything up to its position. StoreAsync may write on this thread, which delays
        // nothing, because the leader's next request waits for this one.
        if (!await _log.StoreAsync(received, last, _progress.Committed))
        {
            throw new OperationCanceledException(
                "the entries were replaced by those of a newer leader before they were synced to disk"
            );
        }
    }

    ValueTask IAuditTrail<IRaftLogEntry>.AppendAsync<TEntry>(TEntry entry, long startIndex, CancellationToken token) =>
        throw new InvariantException("snapshots must not be appended to the Raft library's log");

    /// <summary>
    /// Commits up to an index, once this disk has it: a leader counts itself, so it must have it too.
    /// </summary>
    /// <returns>How many entries that commits.</returns>
    async ValueTask<long> IAuditTrail.CommitAsync(long endIndex, CancellationToken token)
    {
        var before = _progress.Committed;
        if (endIndex <= before)
        {
            return 0L;
        }

        Invariant.Holds(endIndex <= _log.LastIndex, "committed entries must be in the log");
        // On a leader, recount the majority by the newest configuration, because the library's list of members may be
        // outdated.
        if (IsElected)
        {
            endIndex = _quorum.Committable(_votes.Term, endIndex);
            if (endIndex <= before)
            {
                return 0L;
            }
        }

        // The sync returns false if a later leader has truncated the entry meanwhile.
        return await _log.SyncAsync(endIndex) ? _progress.Commit(endIndex) : 0L;
    }

    /// <inheritdoc cref="IReadIndex.ReadCommitted"/>
    public ReadOnlyMemory<byte>? ReadCommitted(long index)
    {
        if (index > _progress.Committed || _log.Read(index, index, maximumBytes: 1) is not [var entry])
        {
            return null;
        }

        return entry.Kind == LogEntryKind.Command ? entry.Payload : ReadOnlyMemory<byte>.Empty;
    }

    ValueTask IAuditTrail.WaitForApplyAsync(CancellationToken token) => _progress.WaitForNextAsync(token);

    ValueTask IAuditTrail.WaitForApplyAsync(long index, CancellationToken token) =>
        _progress.Applied.WaitAsync(index, token);

    ValueTask<TResult> IAuditTrail<IRaftLogEntry>.ReadAsync<TResult>(
        ILogEntryConsumer<IRaftLogEntry, TResult> reader,
        long startIndex,
        long endIndex,
        CancellationToken token
    )
    {
        // The second argument of the library's reader is the index of a snapshot, and null for ordinary entries.
        if (reader.LogEntryMetadataOnly)
        {
            // A leader with a longer log also asks this of a follower. A missing entry has term 0.
            var term = _log.TermAt(startIndex) ?? 0L;
            RaftEntry[] entry = [new(new LogEntry(startIndex, term, LogEntryKind.Empty, Payload: default))];
            return reader.ReadAsync<RaftEntry, RaftEntry[]>(entry, null, token);
        }

        // A leader's library reads here what it would replicate. It gets nothing, because Replicator sends the entries.
        return reader.ReadAsync<RaftEntry, RaftEntry[]>([], null, token);
    }

    private static TaskCompletionSource NewSource() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private void SaveTerm(long term, ReadOnlySpan<byte> vote)
    {
        SaveVote(term, vote);
        Interlocked.Exchange(ref _nextTerm, NewSource()).SetResult();
    }

    private void SaveVote(long term, ReadOnlySpan<byte> vote)
    {
        _isSavingVote = true;
        try
        {
            if (!vote.IsEmpty)
            {
                BeforeVote?.Invoke();
            }

            _votes.Save(term, vote);
        }
        finally
        {
            _isSavingVote = false;
        }
    }

    private ReadOnlySpan<byte> CandidateName
    {
        get
        {
            Invariant.Holds(_candidateRequest.Value is not null, "a vote request must name its candidate");
            return _candidateRequest.Value.Candidate;
        }
    }

    /// <summary>
    /// Whether a candidate's log is at least as up to date as this node's, by Raft's rule: the later last term wins,
    /// then the length.
    /// </summary>
    private bool IsCandidateUpToDate(LogPosition last)
    {
        var lastIndex = _log.LastIndex;
        if (_log.TermAt(lastIndex) is not { } term)
        {
            return false;
        }

        return last.Term > term || (last.Term == term && last.Index >= lastIndex);
    }

    private long AppendEmpty(long term)
    {
        _configurations.DropForeign(_log, _log.LastIndex + 1, term, actual: null);
        return _log.Append(term, LogEntryKind.Empty, payload: default);
    }

    /// <summary>
    /// Stores a configuration in its own file before its entry is appended, so that the node knows its members at
    /// startup without reading the log.
    /// </summary>
    private void StoreIfConfiguration(long index, long term, LogEntryKind kind, ReadOnlyMemory<byte> payload)
    {
        var configuration = kind == LogEntryKind.Configuration ? ConfigurationCodec.Decode(payload.Span) : null;
        _configurations.DropForeign(_log, index, term, configuration);
        if (configuration is not null)
        {
            _configurations.StorePending(new ConfigurationAt(index, term, configuration));
        }
    }

    private sealed record CandidateRequest(byte[] Candidate, long Term, LogPosition Last);
}
