using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Shared;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Keeps a standby that has missed a revocation from writing for that caller. Sites don't replicate tokens and issuers,
/// and a home sees only the standby's own token. So the standby names the one that admitted its client, and the home
/// rejects the request if it has revoked that, or has it with other rights.
/// <code>
/// credential = hash of the rights, "/", the key of <see cref="Revocations.KeyOf(string, JsonElement)"/>
/// </code>
/// </summary>
internal static class StandbyCredential
{
    private const int MaxLength = 256;

    /// <summary>The fields of a token and of an issuer that decide who may write which shared rows.</summary>
    private static readonly string[] _rights = ["role", "on", "expires", "definition"];

    /// <summary>The credential of a request's caller; null unless this site is a standby and stores it.</summary>
    public static string? Of(RequestContext request)
    {
        if (
            request.Caller is not { } caller
            || request.Node.Sites.Sessions is not SiteSessions { Failovers.StandbyOf: not null }
        )
        {
            return null;
        }

        using var rows = request.ReadRows();
        return Read(rows, isIssuer: caller.Issuer is not null, caller.Issuer ?? caller.Name);
    }

    /// <summary>Why this site rejects the caller of a forwarded request; null if it does not.</summary>
    public static string? WhyRejected(RequestContext request, IRowReader rows)
    {
        if (
            request.Options.From is not { Credential: { Length: <= MaxLength } sent } from
            || !request.IsFromSite
            || sent.Split('/') is not [var hash, var kind, { Length: > 0 } name, ..]
        )
        {
            return null;
        }

        // A credential that this site never had is the standby's own.
        var key = sent[(hash.Length + 1)..];
        var differs = Read(rows, kind == "issuer", name) is { } own && own != sent && own.Split('/', 2)[1] == key;
        return
            differs || rows.Get(SystemTables.Revoked, Encoding.UTF8.GetBytes(key), rows.Position.Revision) is not null
            ? $"the site {from.Site} is a standby, and the row's home site has revoked or changed the {kind} {name}; "
                + "nothing was done: send the request to the active site"
            : null;
    }

    private static string? Read(IRowReader rows, bool isIssuer, string name)
    {
        var table = isIssuer ? SystemTables.Issuers : SystemTables.Tokens;
        if (rows.Get(table, Encoding.UTF8.GetBytes(name), rows.Position.Revision) is not { } row)
        {
            return null;
        }

        var json = JsonElement.Parse(row.Value.Span);
        var rights = AccessText.Of(json, _rights, "limits", "subjectLimits");
        rights = Enabling.IsDisabled(json) ? Enabling.Field : rights;
        var hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(rights)));
        return $"{hash}/{Revocations.KeyOf(name, json)}";
    }
}
