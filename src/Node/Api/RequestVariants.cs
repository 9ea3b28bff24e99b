using System.Security.Cryptography;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Idempotency;

namespace RaftCluster.Node.Api;

/// <summary>
/// Tells apart requests that have the same idempotency key and the same hash, but another
/// <see cref="RequestContext.Variant"/>.
/// </summary>
/// <remarks>
/// From state version 9, the variant is part of the hash. Below it, a retry can reach a leader of an earlier release,
/// which would reject another hash although the write was applied. There the variant is stored afterwards, under a
/// second key, and a success without that record is replayed.
/// </remarks>
internal static class RequestVariants
{
    /// <summary>No client's key has a control character.</summary>
    private const string KeyPrefix = "\v";

    /// <summary>The key under which a request's outcome is stored; null when it has none.</summary>
    public static IdempotencyOptions? OutcomeKeyOf(RequestContext request, ReadOnlySpan<byte> body) =>
        request.Options.IdempotencyKey is null ? null : OutcomeKeyOf(request, body, HashesVariants(request));

    /// <summary>Runs a write that has a variant, on the leader.</summary>
    public static async ValueTask<Decision> DecideAsync(
        RequestContext request,
        Write write,
        ReadOnlyMemory<byte> body,
        Deadline deadline
    )
    {
        var isHashed = HashesVariants(request);
        var decision = await write.DecideAsync(request, OutcomeKeyOf(request, body.Span, isHashed), deadline);
        if (decision.Proposal is not Proposal.Done { Outcome: not Outcome.Replayed } done)
        {
            return decision;
        }

        if (done.Outcome is Outcome.KeyReused)
        {
            // The state version may have changed since the first attempt.
            var other = OutcomeKeyOf(request, body.Span, !isHashed);
            var earlier = await Proposals.CatchUpAsync(request, other, deadline) ?? decision;

            // The request without a variant has that hash too, and a failure does not show which of them it was.
            return isHashed && ReplaysFailure(earlier) && StoredVariant(request) is null ? decision : earlier;
        }

        if (!isHashed && !(done.Outcome is Outcome.Failed failed && failed.Kind.IsTemporary()))
        {
            await StoreAsync(request, deadline);
        }

        return decision;
    }

    private static bool HashesVariants(RequestContext request) =>
        Writable.At(request.Node.Consensus.StateVersion).Receipts;

    private static IdempotencyOptions? OutcomeKeyOf(RequestContext request, ReadOnlySpan<byte> body, bool withVariant)
    {
        var hash = request.HashOf(body);
        if (withVariant && request.Variant is { } variant)
        {
            Span<byte> both = stackalloc byte[2 * Hash128.Length];
            hash.Write(both);
            variant.Write(both[Hash128.Length..]);
            hash = Hash128.Read(SHA256.HashData(both).AsSpan(0, Hash128.Length));
        }

        return SiteAttempts.KeyOf(request, request.Options.IdempotencyKey!, hash);
    }

    /// <summary>Stores the request's variant. A failure is ignored, because the write has its outcome.</summary>
    private static async ValueTask StoreAsync(RequestContext request, Deadline deadline)
    {
        if (KeyOf(request) is { } key)
        {
            var empty = EntryCodec.EncodeInEnvelope(key, [], EntryCodec.EncodeTransaction(Transaction.Of()));
            _ = await request.Node.Consensus.ProposeAsync(empty, Durability.Quorum, deadline.Token);
        }
    }

    /// <summary>Whether the outcome under the request's key belongs to another variant.</summary>
    public static bool IsOfAnother(RequestContext request) =>
        StoredVariant(request) is { } stored && stored != (request.Variant ?? default);

    private static Hash128? StoredVariant(RequestContext request)
    {
        using var rows = request.ReadRows();
        return KeyOf(request) is { } key ? rows.FindStoredOutcome(key)?.RequestHash : null;
    }

    private static bool ReplaysFailure(Decision decision) =>
        decision.Proposal is Proposal.Done { Outcome: Outcome.Replayed { First: var first } }
        && first
            is Outcome.Failed { Kind: not FailureKind.AppliedElsewhere }
                or Outcome.Fenced
                or Outcome.Transacted { Succeeded: false };

    private static IdempotencyOptions? KeyOf(RequestContext request) =>
        request.Options.IdempotencyKey is { } name
        && Proposals.KeyOf(request, name, request.Variant ?? default) is { } key
            ? key with
            {
                Key = KeyPrefix + key.Key,
            }
            : null;
}
