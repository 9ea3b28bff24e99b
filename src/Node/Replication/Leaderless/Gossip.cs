using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Holds the newest <see cref="CopyFacts"/> (the members and the progress of tombstone sweeps), merged from this node's
/// Raft log, its disk and the frames of other replicas. The majorities before and after a change of members overlap. So
/// a node whose log is behind learns of the change from a response, and repeats its request. Thread-safe.
/// </summary>
internal sealed class Gossip(LeaderlessOptions options, ICopyHolders holders, TableRouter tables, OwnCopy own)
{
    private readonly Lock _gate = new();
    private volatile Known? _known;
    private volatile Known? _kept;
    private volatile bool _wasStored;
    private volatile bool _hasHeard;
    private volatile FolderNote? _former;
    private ulong _keptHistory;

    /// <summary>The newest state.</summary>
    public CopyFacts Facts => Newest().Facts;

    /// <summary>The newest state, encoded for a frame.</summary>
    public byte[] Encoded => Newest().Encoded;

    /// <summary>The state and its encoding, read atomically.</summary>
    public (CopyFacts Facts, byte[] Encoded) Current => Newest() is var known ? (known.Facts, known.Encoded) : default;

    /// <summary>
    /// The folder's metadata, while the history that it names may not be the cluster's; otherwise null. Until
    /// <see cref="Adopt"/>, neither its rows nor its stored state are used.
    /// </summary>
    public FolderNote? FormerHistory => Newest() is not null ? _former : null;

    /// <summary>The current voters and learners.</summary>
    public CopyHolders Holders => Facts.Holders;

    /// <summary>The names of all members, voting or not.</summary>
    public ImmutableArray<string> Members => Newest().Members;

    /// <summary>The replica set of the tables that all voters store.</summary>
    public HolderSet Voters => Newest().Voters;

    /// <summary>Whether the replica existed before this process started.</summary>
    public bool WasStored => Newest() is not null && _wasStored;

    /// <summary>
    /// Whether the replica existed before this process, and no other replica's frame has arrived since the start.
    /// </summary>
    public bool IsUnconfirmed => !_hasHeard && WasStored;

    /// <summary>Whether a record that was read in a generation may be older than a forgotten tombstone.</summary>
    public bool IsPast(long generation)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.Mutant.AcceptFrameFromThePast))
        {
            return false;
        }

#endif
        return generation < (_known ?? Newest()).Facts.LeastGeneration;
    }

    /// <summary>Merges the state from another replica's frame.</summary>
    public void Hear(CopyFacts heard)
    {
        if (!ReferenceEquals(heard, Facts))
        {
            Raise(heard);
        }

        _hasHeard = true;
    }

    /// <summary>
    /// Whether this replica has missed deletes for good. A generation becomes the minimum only when every member has it
    /// on disk, so a folder that lacks it may have rows whose tombstones are forgotten. A new folder lacks it too, but
    /// is neither complete nor has it received rows from others.
    /// </summary>
    public bool HasMissedDeletes(CopyFacts heard)
    {
        var generation = Facts.Generation;
        if (heard.LeastGeneration <= generation || (!_wasStored && generation == 0))
        {
            return false;
        }

        var copy = own.Open();
        return copy.Tables.States.ContainsValue(Completeness.Complete)
            || (!copy.IsUnheard && copy.Read([], [], 1, 1).Count > 0);
    }

    /// <summary>Accepts the folder as belonging to this history.</summary>
    /// <param name="keepsFacts">Whether it has tables left, to which its generation applies.</param>
    public void Adopt(bool keepsFacts)
    {
        lock (_gate)
        {
            var former = _former!;
            if (keepsFacts)
            {
                Raise(former.History == holders.HistoryId ? former.Facts : former.Facts with { Holders = Holders });
                Resume();
            }

            if (keepsFacts && former.History != holders.HistoryId)
            {
                ExpectReturningRows();
            }

            _former = null;
        }
    }

    /// <summary>Records that the cluster continues without disks that may return.</summary>
    /// <remarks>It waits two generations, because a sweep may already have sent those disks the next one.</remarks>
    public void ExpectReturningRows(params IEnumerable<AcceptedLoss> losses) =>
        Raise(Facts with { LossUntil = Facts.Generation + 2, Losses = [.. losses] });

    /// <summary>Merges a state, keeping the greater of each value.</summary>
    public void Raise(CopyFacts facts)
    {
        lock (_gate)
        {
            var both = (_known?.Facts ?? Stored(facts.Holders)).With(facts);
            Invariant.Holds(_known is null || both.Covers(_known.Facts), "the facts of a replica only rise");
            if (_known is not null && both.Holders.Configuration != _known.Facts.Holders.Configuration)
            {
                own.Attempts.MoveHorizon();
            }

            if (!ReferenceEquals(both, _known?.Facts))
            {
                _known = new Known(both, both.Encode());
            }
        }
    }

    /// <summary>Completes when the state is on disk, after every write that was accepted under an older one.</summary>
    public async ValueTask KeepAsync()
    {
        var known = Newest();
        if (_former is not null)
        {
            return;
        }

        // An empty node learns the history's id from the log, which may be after it first stored the state.
        var history = holders.HistoryId;
        if (!ReferenceEquals(known, _kept) || history != _keptHistory)
        {
            await own.Open().NoteAsync(() => [.. BitConverter.GetBytes(holders.HistoryId), .. _known!.Encoded])
                .ConfigureAwait(false);
            own.NoteHistory(history);
            _kept = known;
            _keptHistory = history;
        }

        if (_hasHeard && own.Open().IsUnheard && ReferenceEquals(known, _known))
        {
            await own.Open().NoteHeardAsync().ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Completes when the folder has stored the id of its history. Without it, its rows would outlive a recovery that
    /// has lost their table.
    /// </summary>
    public ValueTask KeepHistoryAsync() =>
        _kept is not null && _keptHistory == holders.HistoryId ? ValueTask.CompletedTask : KeepAsync();

    private Known Newest()
    {
        var logged = holders.Holders;
        if (_known is not { } known || logged.Configuration > known.Facts.Holders.Configuration)
        {
            Raise(new CopyFacts(logged));
        }

        return _known!;
    }

    private CopyFacts Stored(CopyHolders logged)
    {
        if (FolderNote.Of(own.Open(), options.Node) is not { } note)
        {
            return new CopyFacts(logged);
        }

        if (note.History != holders.HistoryId)
        {
            _former = note;
            return new CopyFacts(logged);
        }

        Resume();
        return note.Facts;
    }

    /// <summary>
    /// Continues from an earlier process. The folder may know of dropped tables that the log has not delivered yet.
    /// </summary>
    private void Resume()
    {
        _wasStored = true;
        Array.ForEach(own.Open().Dropped, tables.NoteDropped);
    }

    private sealed record Known(CopyFacts Facts, byte[] Encoded)
    {
        public HolderSet Voters { get; } = HolderSet.Of(Facts.Holders);

        public ImmutableArray<string> Members { get; } = [.. Facts.Holders.Nodes, .. Facts.Holders.Learners];
    }
}
