using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Routing;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Leaderless;

/// <summary>
/// Keeps the newest <see cref="CopyFacts"/> of this node's log, its disk and the other copies' frames. Majorities before and after a change
/// of the members share a copy. So a node whose log is behind hears of the change in an answer, and asks again. For any thread.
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

    /// <summary>The newest facts.</summary>
    public CopyFacts Facts => Newest().Facts;

    /// <summary>The same, for a frame.</summary>
    public byte[] Encoded => Newest().Encoded;

    /// <summary>Both, of one moment.</summary>
    public (CopyFacts Facts, byte[] Encoded) Current => Newest() is var known ? (known.Facts, known.Encoded) : default;

    /// <summary>
    /// The folder's note, while the history that it names may not be the cluster's. Until <see cref="Adopt"/> neither
    /// its rows nor its facts count.
    /// </summary>
    public FolderNote? FormerHistory => Newest() is not null ? _former : null;

    /// <summary>The nodes that hold the copies.</summary>
    public CopyHolders Holders => Facts.Holders;

    /// <summary>All members, with a vote or not.</summary>
    public ImmutableArray<string> Members => Newest().Members;

    /// <summary>The holders of the tables of all voters.</summary>
    public HolderSet Voters => Newest().Voters;

    /// <summary>Whether the copy is older than this process.</summary>
    public bool WasStored => Newest() is not null && _wasStored;

    /// <summary>Whether it is, and it has heard no other copy since the start.</summary>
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

    /// <summary>Takes the facts of another copy's frame.</summary>
    public void Hear(CopyFacts heard)
    {
        if (!ReferenceEquals(heard, Facts))
        {
            Raise(heard);
        }

        _hasHeard = true;
    }

    /// <summary>
    /// Whether this replica is beyond the horizon of deletes. A generation becomes the least one only when every member
    /// has it on its disk, so a folder that lacks it may have rows whose tombstones are forgotten. A new folder
    /// lacks it too, but is neither complete nor has it got rows from others.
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

    /// <summary>Has the folder count as one of this history.</summary>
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

    /// <summary>Notes that the cluster goes on without disks that may return.</summary>
    /// <remarks>A sweep may have told those disks the next generation already.</remarks>
    public void ExpectReturningRows(params IEnumerable<AcceptedLoss> losses) =>
        Raise(Facts with { LossUntil = Facts.Generation + 2, Losses = [.. losses] });

    /// <summary>Takes those of some facts that are greater.</summary>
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

    /// <summary>Completes when the facts are on the disk, behind every write that was admitted under older ones.</summary>
    public async ValueTask KeepAsync()
    {
        var known = Newest();
        if (_former is not null)
        {
            return;
        }

        // The id of the history reaches an empty node with the log, which may be after its first note.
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
    /// Completes when the folder names its history. Rows in a folder without that name would outlive a recovery that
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

    /// <summary>Goes on from an earlier process. The log may not have the drops yet that the folder knows.</summary>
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
