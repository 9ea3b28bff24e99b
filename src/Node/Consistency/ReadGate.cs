using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consistency;

/// <summary>
/// The only way to a row: holds a read until this copy is as fresh as the reader asks. The view must be taken
/// after the gate opened; one taken before may lack what the gate waited for.
/// </summary>
public sealed class ReadGate(IReadIndex consensus, IStateMachine store, Freshness freshness)
{
    /// <summary>Waits until the copy is fresh enough.</summary>
    /// <param name="terms">What the reader asks for.</param>
    /// <param name="cancellation">Cancelled when the reader waits no longer.</param>
    public ValueTask<Passage> OpenAsync(ReadFreshness terms, CancellationToken cancellation) => terms.Consistency switch
    {
#if CHAOS
        ReadConsistency.Linearizable when Mutant.Is(Mutant.ReadWithoutBarrier) => new(Passage.Open),
#endif
        ReadConsistency.Local => new(Passage.Open),
        ReadConsistency.Session => WaitForRevisionAsync(terms.SeenRevision, cancellation),
        ReadConsistency.Bounded when freshness.Staleness is { } staleness && staleness <= terms.MaxStaleness => new(Passage.Open),
        // A fresh proof also answers a bounded read. What the read waits for the proof may exceed its bound by nothing:
        // the proof begins after the read did.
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

    /// <summary>Proves leadership and waits until what was acknowledged before the proof is applied here.</summary>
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
