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
/// The variant is part of the hash. But an outcome that was stored below state version 9 has the hash without it. Its
/// variant is under a second key, and a success without that record is replayed.
/// </remarks>
internal static class RequestVariants
{
    /// <summary>No client's key has a control character.</summary>
    private const string KeyPrefix = "\v";

    /// <summary>The key under which a request's outcome is stored; null when it has none.</summary>
    public static IdempotencyOptions? OutcomeKeyOf(RequestContext request, ReadOnlySpan<byte> body) =>
        request.Options.IdempotencyKey is null ? null : OutcomeKeyOf(request, body, withVariant: true);

    /// <summary>Runs a write that has a variant, on the leader.</summary>
    public static async ValueTask<Decision> DecideAsync(
        RequestContext request,
        Write write,
        ReadOnlyMemory<byte> body,
        Deadline deadline
    )
    {
        var decision = await write.DecideAsync(request, OutcomeKeyOf(request, body.Span), deadline);
        if (decision.Proposal is not Proposal.Done { Outcome: Outcome.KeyReused })
        {
            return decision;
        }

        // The first attempt may have stored its outcome under the hash without the variant.
        var plain = OutcomeKeyOf(request, body.Span, withVariant: false);
        var earlier = await Proposals.CatchUpAsync(request, plain, deadline) ?? decision;

        // The request without a variant has that hash too, and a failure does not show which of them it was.
        return ReplaysFailure(earlier) && StoredVariant(request) is null ? decision : earlier;
    }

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
