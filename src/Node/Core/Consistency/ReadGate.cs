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
    /// <param name="cancellation">Cancelled when the reader waits no longer.</param>
    public ValueTask<ReadGateResult> OpenAsync(ReadFreshness requested, CancellationToken cancellation) =>
        requested.Consistency switch
        {
#if CHAOS
            ReadConsistency.Linearizable when Mutant.Is(Mutant.ReadWithoutBarrier) => new(ReadGateResult.Open),
#endif
            ReadConsistency.Local => new(ReadGateResult.Open),
            ReadConsistency.Session => WaitForRevisionAsync(requested.SeenRevision, cancellation),
            ReadConsistency.Bounded when freshness.Staleness is { } staleness && staleness <= requested.MaxStaleness =>
                new(ReadGateResult.Open),
            // A new confirmation also satisfies a bounded read, however long it takes, because it starts after the read
            // did.
            ReadConsistency.Bounded or ReadConsistency.Linearizable => ConfirmAsync(cancellation),
            _ => throw Expect.Unhandled(requested.Consistency),
        };

    public async ValueTask<ReadGateResult> WaitForRevisionAsync(long revision, CancellationToken cancellation)
    {
        try
        {
            if (store.Applied.Revision < revision)
            {
                await consensus.WaitForRevisionAsync(revision, cancellation);
            }

            return ReadGateResult.Open;
        }
        catch (OperationCanceledException)
        {
            return ReadGateResult.NotCaughtUp;
        }
    }

    /// <summary>Gets a read index, and waits until every write acknowledged before it is applied here.</summary>
    public ValueTask<ReadGateResult> ConfirmAsync(CancellationToken cancellation) =>
        ConfirmAsync(cancellation, cancellation);

    /// <summary>The same, with a limit for each of the two steps.</summary>
    public async ValueTask<ReadGateResult> ConfirmAsync(CancellationToken confirming, CancellationToken applying)
    {
        try
        {
            if (await ReadBarrier.WaitAsync(consensus, confirming, applying) is not { } readIndex)
            {
                return ReadGateResult.NoLeader;
            }

            // Later bounded reads measure their staleness from this confirmation.
            freshness.Record(readIndex);
            return ReadGateResult.Open;
        }
        catch (OperationCanceledException)
        {
            return ReadGateResult.NotCaughtUp;
        }
    }
}
