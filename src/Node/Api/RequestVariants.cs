using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Idempotency;

namespace RaftCluster.Node.Api;

/// <summary>
/// Tells apart requests that have the same idempotency key and the same hash, but another
/// <see cref="RequestContext.Variant"/>.
/// </summary>
/// <remarks>
/// The hash itself can't change: during an upgrade, a retry reaches a leader of another release, which would reject it
/// although the write was applied. So the few writes that have a variant store it under a second key, which earlier
/// releases ignore. An outcome without that record is replayed.
/// </remarks>
internal static class RequestVariants
{
    /// <summary>No client's key has a control character.</summary>
    private const string KeyPrefix = "\v";

    /// <summary>Whether a decision has stored a new outcome, for a request with a variant.</summary>
    public static bool MustStore(RequestContext request, Decision decision) =>
        request.Options.IdempotencyKey is not null
        && decision.Proposal is Proposal.Done { Outcome: not (Outcome.Replayed or Outcome.KeyReused) } done
        && !(done.Outcome is Outcome.Failed failed && failed.Kind.IsTemporary())
        && request.Variant is not null;

    /// <summary>Stores the request's variant. A failure is ignored, because the write has its outcome.</summary>
    public static async ValueTask StoreAsync(RequestContext request, Deadline deadline)
    {
        if (KeyOf(request) is { } key)
        {
            var empty = EntryCodec.EncodeInEnvelope(key, [], EntryCodec.EncodeTransaction(Transaction.Of()));
            _ = await request.Node.Consensus.ProposeAsync(empty, Durability.Quorum, deadline.Token);
        }
    }

    /// <summary>Whether the outcome under the request's key belongs to another variant.</summary>
    public static bool IsOfAnother(RequestContext request)
    {
        using var rows = request.ReadRows();
        return KeyOf(request) is { } key
            && rows.FindStoredOutcome(key) is { } stored
            && stored.RequestHash != key.RequestHash;
    }

    private static IdempotencyOptions? KeyOf(RequestContext request) =>
        request.Options.IdempotencyKey is { } name
        && Proposals.KeyOf(request, name, request.Variant ?? default) is { } key
            ? key with
            {
                Key = KeyPrefix + key.Key,
            }
            : null;
}
