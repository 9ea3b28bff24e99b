using System.Collections.Immutable;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Leaderless;

/// <summary>
/// Keeps the newest <see cref="CopyFacts"/> of this node's log, its disk and the other copies' frames. Majorities before and after a change
/// of the members share a copy. So a node whose log is behind hears of the change in an answer, and asks again. For any thread.
/// </summary>
internal sealed class Gossip(LeaderlessOptions options, ICopyHolders holders, OwnCopy own)
{
    private readonly Lock _gate = new();
    private volatile Known? _known;
    private volatile Known? _kept;
    private volatile bool _wasStored;
    private volatile bool _hasHeard;
    private ulong? _formerCluster;

    /// <summary>The newest facts.</summary>
    public CopyFacts Facts => Newest().Facts;

    /// <summary>The same, for a frame.</summary>
    public byte[] Encoded => Newest().Encoded;

    /// <summary>The nodes that hold the copies.</summary>
    public CopyHolders Holders => Facts.Holders;

    /// <summary>All members, with a vote or not.</summary>
    public ImmutableArray<string> Members => Newest().Members;

    /// <summary>The holders of the tables of all voters.</summary>
    public HolderSet Voters => Newest().Voters;

    /// <summary>Whether the copy is older than this process, and it has heard no other copy since the start.</summary>
    public bool IsUnconfirmed => !_hasHeard && Newest() is not null && _wasStored;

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
    public void Hear(ReadOnlySpan<byte> encoded)
    {
        if (!encoded.SequenceEqual(Encoded))
        {
            var heard = CopyFacts.Read(encoded, options.Node);
            if (IsSetBack(heard))
            {
                own.FailAsSetBack();
            }

            Raise(heard);
        }

        _hasHeard = true;
    }

    /// <summary>Takes those of some facts that are greater.</summary>
    public void Raise(CopyFacts facts)
    {
        lock (_gate)
        {
            var both = (_known?.Facts ?? Stored(facts.Holders)).With(facts);
            if (!ReferenceEquals(both, _known?.Facts))
            {
                _known = new Known(both, both.Encode());
            }
        }
    }

    /// <summary>Completes when the facts are on the disk, behind every write that was admitted under older ones.</summary>
    public async ValueTask KeepAsync()
    {
        if (Newest() is var known && !ReferenceEquals(known, _kept))
        {
            await own.Open().NoteAsync(EncodeNote).ConfigureAwait(false);
            _kept = known;
        }
    }

    /// <summary>
    /// A generation becomes the least one only when every member has it on its disk. A copy that lacks it may have rows
    /// whose tombstones are forgotten. A new copy lacks it too, but until it hears the others it is incomplete, or an
    /// empty learner.
    /// </summary>
    private bool IsSetBack(CopyFacts heard) => heard.LeastGeneration > Facts.Generation && _wasStored
        && own.Open() is var copy
        && (copy.Tables.States.ContainsValue(Completeness.Complete)
            || (copy.Tables.States.ContainsValue(Completeness.Newcomer) && copy.Read([], [], 1, 1).Count > 0));

    /// <summary>The note names a former cluster until the generation in it is one of this cluster.</summary>
    private byte[] EncodeNote()
    {
        var cluster = _hasHeard ? options.ClusterId : _formerCluster ?? options.ClusterId;
        return [.. BitConverter.GetBytes(cluster), .. _known!.Encoded];
    }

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
        if (own.Open().Facts is not { } note)
        {
            return new CopyFacts(logged);
        }

        var (stored, cluster) = (CopyFacts.Read(note.AsSpan(sizeof(ulong)), options.Node), BitConverter.ToUInt64(note));
        if (cluster != options.ClusterId)
        {
            // A recovered cluster has swept without this copy, and may need its rows.
            _formerCluster = cluster;
            return stored with { Holders = logged };
        }

        _wasStored = true;
        return stored;
    }

    private sealed record Known(CopyFacts Facts, byte[] Encoded)
    {
        public HolderSet Voters { get; } = HolderSet.Of(Facts.Holders);

        public ImmutableArray<string> Members { get; } = [.. Facts.Holders.Nodes, .. Facts.Holders.Learners];
    }
}
