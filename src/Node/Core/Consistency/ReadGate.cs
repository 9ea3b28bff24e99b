using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Consistency;

/// <summary>
/// Every read of rows passes here, and waits until this node's replica is as fresh as the reader requests. The view
/// must be taken after the gate has opened, because an earlier one may lack what the gate waited for.
/// </summary>
public sealed class ReadGate(IReadIndex consensus, IStateMachine store, Freshness freshness)
{
    /// <summary>Waits until the replica is fresh enough.</summary>
    /// <param name="terms">The requested freshness.</param>
    /// <param name="cancellation">Cancelled when the reader waits no longer.</param>
    public ValueTask<Passage> OpenAsync(ReadFreshness terms, CancellationToken cancellation) => terms.Consistency switch
    {
#if CHAOS
        ReadConsistency.Linearizable when Mutant.Is(Mutant.ReadWithoutBarrier) => new(Passage.Open),
#endif
        ReadConsistency.Local => new(Passage.Open),
        ReadConsistency.Session => WaitForRevisionAsync(terms.SeenRevision, cancellation),
        ReadConsistency.Bounded when freshness.Staleness is { } staleness && staleness <= terms.MaxStaleness => new(Passage.Open),
        // A new confirmation also satisfies a bounded read, however long it takes, because it starts after the read
        // did.
        ReadConsistency.Bounded or ReadConsistency.Linearizable => ConfirmAsync(cancellation),
        _ => throw new InvariantException($"unknown consistency {terms.Consistency}"),
    };

    /// <summary>Waits until a revision is applied here.</summary>
    public async ValueTask<Passage> WaitForRevisionAsync(long revision, CancellationToken cancellation)
    {
        try
        {
            await (store.Applied.Revision >= revision ? default : consensus.WaitForRevisionAsync(revision, cancellation));
            return Passage.Open;
        }
        catch (OperationCanceledException)
        {
            return Passage.NotCaughtUp;
        }
    }

    /// <summary>Gets a read index, and waits until every write acknowledged before it is applied here.</summary>
    public async ValueTask<Passage> ConfirmAsync(CancellationToken cancellation)
    {
        try
        {
            if (await ReadBarrier.WaitAsync(consensus, cancellation) is not { } readIndex)
            {
                return Passage.NoLeader;
            }

            freshness.Note(readIndex);
            return Passage.Open;
        }
        catch (OperationCanceledException)
        {
            return Passage.NotCaughtUp;
        }
    }
}
