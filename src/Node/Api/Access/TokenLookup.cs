using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

internal sealed class TokenLookup(string name) : Lookup
{
    protected override Result Find(RequestContext request, IRowReader view, long revision) =>
        view.Get(SystemTables.Tokens, Encoding.UTF8.GetBytes(name), revision) is { } row
            ? new Result.TokenFound(revision, NamedToken.Of(row, view))
            : new Result.Rejected(TokenRevocation.Absent(name) with { Revision = revision });
}

internal sealed class TokenListing : Lookup
{
    protected override Result Find(RequestContext request, IRowReader view, long revision) =>
        new Result.TokensListed(
            revision,
            [.. view.Range(SystemTables.Tokens, KeyRange.All, revision).Select(row => NamedToken.Of(row, view))]
        );
}

/// <summary>A token with its name, and the revision that made it.</summary>
internal sealed record NamedToken(string Name, TokenRow Token, long Revision)
{
    /// <summary>Reads a token's row, and leaves out the roles that have been deleted since they were granted.</summary>
    public static NamedToken Of(Row row, IRowReader view)
    {
        var token = TokenRow.Read(row.Value);
        return new(Encoding.UTF8.GetString(row.Key.Span), token with { Roles = token.RolesIn(view) }, row.Revision);
    }
}
