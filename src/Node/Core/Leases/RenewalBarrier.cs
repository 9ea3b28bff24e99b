using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Leases;

/// <summary>
/// Lets a renewal pass the committed entries that can't affect its leases, since one of them may take longer to apply
/// than a lease lasts. It must wait for the others: a follower may have applied them, and told a client. Thread-safe.
/// </summary>
internal sealed class RenewalBarrier(IReadIndex consensus, IStateMachine store)
{
    // By log index. All renewals behind a slow entry share its decoding.
    private readonly Dictionary<long, LeaseEffects> _unapplied = [];

    /// <summary>The index that must be applied, so that the leases are as they will be at a read index.</summary>
    public long IndexFor(long[] ids, long readIndex)
    {
        using var rows = store.Read();
        var applied = rows.Position.Index;
        for (var index = applied + 1; index <= readIndex; index++)
        {
            if (EffectsOf(index, applied) is not { } effects || Array.Exists(ids, id => effects.MayAffect(rows, id)))
            {
                return readIndex;
            }
        }

        // The lease service hears of an entry only after its rows are visible.
        return Math.Min(applied, readIndex);
    }

    private LeaseEffects? EffectsOf(long index, long applied)
    {
        lock (_unapplied)
        {
            if (!_unapplied.TryGetValue(index, out var effects) && consensus.ReadCommitted(index) is { } entry)
            {
                foreach (var old in _unapplied.Keys.Where(known => known <= applied))
                {
                    _unapplied.Remove(old);
                }

                _unapplied[index] = effects = new LeaseEffects(entry);
            }

            return effects;
        }
    }
}
