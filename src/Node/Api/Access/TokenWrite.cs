using System.Text;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Api;

/// <summary>Creates a token, or replaces the one with the same name.</summary>
/// <param name="secret">Its secret, if this node generated it; null if the caller did, and sent its hash.</param>
internal sealed class TokenWrite(string name, TokenRow row, string? secret) : RevokingWrite
{
    /// <summary>Whether the request is another cluster's unchanged export, as <c>site check</c> sends it.</summary>
    public bool IsCopy { get; init; }

    /// <summary>Rejects a copy of a secret that this site has revoked, which would make it valid again.</summary>
    public override Plan Prepare(RequestContext request)
    {
        using var rows = request.ReadRows();
        if (IsCopy && IsRevoked(rows))
        {
            const string Detail =
                "this site has revoked that secret: create the token with a new secret. To use the old one on purpose, "
                + "make sha256 the first field, so that the body is not a copy of the token's export";
            return Plan.Reject(Problem.Malformed("sha256", Detail));
        }

        var value = row.ToJson();
        var put = new Operation.Put(SystemTables.Tokens, Encoding.UTF8.GetBytes(name), value, SystemTables.ContentType);
        var notices = RevocationNotices.OfChange(request.Node, rows, SystemTables.Tokens, name, value);
        return Plan.Propose(EntryCodec.EncodeTransaction(Transaction.Of([put, .. notices])));
    }

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            // Only the first response has the secret. A retry that gets the stored outcome (a replay) did not store the
            // secret that it generated. So if the response is lost, the client must create the token again.
            Outcome.Transacted { Results: [OperationResult.Written written, ..] } => new Result.TokenCreated(
                outcome.Revision,
                written.Version,
                name,
                row,
                secret is null || request.IsReplayed ? null : $"{name}.{secret}"
            ),
            _ => throw Expect.Unhandled(outcome),
        };

    /// <summary>
    /// Rejects a scope that ends in <c>*</c>, which was surely meant as a wildcard but would match literally. A token
    /// that already has such a scope may be replaced with it.
    /// </summary>
    /// <returns>The error; null if the scopes are accepted.</returns>
    public static Problem? CheckScopes(RequestContext request, string name, TokenRow row)
    {
        // A token's scopes (On) are the tables and key prefixes that it may access.
        var at = row.On.Select(scope => scope.ToString()).ToList().FindIndex(scope => scope.EndsWith('*'));
        if (at < 0)
        {
            return null;
        }

        var text = row.On[at].ToString();
        using var rows = request.ReadRows();
        var hasScopeAlready =
            rows.Get(SystemTables.Tokens, Encoding.UTF8.GetBytes(name), rows.Position.Revision) is { } existing
            && TokenRow.Read(existing.Value).On.Any(scope => scope.ToString() == text);
        return hasScopeAlready
            ? null
            : Problem.Malformed(
                JsonPaths.Item("on", at),
                $"'{text}' ends in *, which is not a wildcard: '{text.TrimEnd('*')}' is for every key with that prefix"
            );
    }

    /// <summary>A notice stays when its secret is created again, so it counts only while no token has that.</summary>
    private bool IsRevoked(IRowReader rows) =>
        Revocations.HasToken(rows, name, row.Hash.AsSpan())
        || (
            RevocationNotice.Find(rows, RevocationNotices.IdOf(name, row)) is not null
            && TokenRow.Find(rows, name)?.Hash.AsSpan().SequenceEqual(row.Hash.AsSpan()) != true
        );
}
