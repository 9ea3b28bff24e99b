using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// Finds where two sites disagree on who may do what, for <see cref="SiteGaps"/>. Each <c>Of</c> method compares one
/// object, and returns null if the target site has the same. Nothing is copied that a site has revoked or disabled.
/// </summary>
internal sealed class AccessGaps(SiteContents source, SiteContents target, DateTimeOffset now, CancellationToken stop)
{
    public SiteGap?[] Find() =>
        [
            .. source.Revoked.Select(OfRevocation),
            .. source.Tokens.Select(token => OfToken(token.Info, token.Exported)),
            .. target
                .Tokens.Select(static token => token.Info.Name)
                .Except(source.Tokens.Select(static token => token.Info.Name))
                .Where(name => !source.Revoked.Contains($"token/{name}"))
                .Select(name => new SiteGap(SiteGap.Note, $"token/{name}", $"only {target.Name} accepts it")),
            .. target.Tokens.SelectMany(static token => token.Info.Roles ?? []).Distinct().Select(OfRole),
            .. source.Issuers.Select(OfIssuer),
        ];

    /// <summary>Only a token with a secret is known to be the revoked one. An operator must remove the rest.</summary>
    private SiteGap? OfRevocation(string name)
    {
        var (token, exported) = target.Tokens.FirstOrDefault(one => name == $"token/{one.Info.Name}");
        var gap = new SiteGap(SiteGap.Missing, $"revocation/{name}", $"{source.Name} has revoked it")
        {
            ConcernsSharedRows = true,
        };
        if (exported is null || SiteContents.SecretOf(exported) is null)
        {
            return gap with { Detail = $"{gap.Detail}: delete it at {target.Name} too" };
        }

        return token.Expires <= now
            ? null
            : gap with
            {
                Create = () => target.Client.Tokens.RevokeAsync(token.Name, stop),
            };
    }

    private SiteGap RevokedAtTarget(string name) =>
        new(
            SiteGap.Differs,
            name,
            $"{target.Name} has revoked it, so it is not copied: revoke it at {source.Name} too"
        );

    private SiteGap DisabledAtTarget(string name) =>
        new(SiteGap.Differs, name, $"a restore has disabled it at {target.Name}: enable it there, or delete it");

    private SiteGap? OfToken(TokenInfo token, string? exported)
    {
        // An expired token matters only if the target still accepts its secret.
        var (targetToken, targetExported) = target.Tokens.FirstOrDefault(one => one.Info.Name == token.Name);
        var hasSameSecret =
            exported is not null
            && targetExported is not null
            && SiteContents.SecretOf(targetExported) == SiteContents.SecretOf(exported);
        if (exported is null || (token.Expires <= now && (!hasSameSecret || targetToken.Expires <= now)))
        {
            return null;
        }

        var name = $"token/{token.Name}";
        var isEtcdUser = token.Roles is not null || JsonNode.Parse(exported)!["salt"] is not null;

        // A token that the source has replaced is revoked first, which makes room for its successor.
        return (source.Revoked.Contains(name) ? null : targetExported) switch
        {
            _ when target.Revoked.Contains(name) => RevokedAtTarget(name),
            null when token.Disabled => null,
            not null when targetToken.Disabled && !token.Disabled => DisabledAtTarget(name),
            null when isEtcdUser => new(
                SiteGap.Missing,
                name,
                "a user of etcd's API can't be copied: add it with etcdctl"
            ),
            null => new(SiteGap.Missing, name)
            {
                Create = () => target.Client.Tokens.ImportAsync(token.Name, exported, stop),
            },
            _ when !hasSameSecret => new(
                SiteGap.Differs,
                name,
                "it has a different secret at each site: revoke the outdated one, and have the other copied. Skip it "
                    + "with --ignore only if each site is meant to have its own token of this name"
            ),
            _ when TextOf(targetToken) != TextOf(token) => new(
                SiteGap.Differs,
                name,
                "it has other rights or limits at each site: apply each restriction at both"
            ),
            // Each site salts a password by itself, so only equal hashes prove anything.
            _ when HashOf(targetExported!) != HashOf(exported) => new(
                SiteGap.Note,
                name,
                "its passwords can't be compared: if you have changed it at one site, change it at the other too"
            ),
            _ => null,
        };

        static string? HashOf(string row) => (string?)JsonNode.Parse(row)!["sha256"];

        static string TextOf(TokenInfo one) =>
            AccessText.Of(JsonSerializer.SerializeToElement(one with { Revision = 0 }, CliJson.Default.TokenInfo));
    }

    /// <summary>A role that the target lacks shows as a difference of its users.</summary>
    private SiteGap? OfRole(string name) =>
        source.Roles.TryGetValue(name, out var ours) && target.Roles.TryGetValue(name, out var theirs) && ours != theirs
            ? new(
                SiteGap.Differs,
                $"role/{name}",
                "it has other permissions at each site: apply each restriction at both"
            )
            : null;

    private SiteGap? OfIssuer(IssuerInfo issuer)
    {
        var name = $"issuer/{issuer.Name}";
        return target.Issuers.FirstOrDefault(one => one.Name == issuer.Name) switch
        {
            null when issuer.Disabled => null,
            { Disabled: true } when !issuer.Disabled => DisabledAtTarget(name),
            null when target.Revoked.Contains(name) => RevokedAtTarget(name),
            null => new(SiteGap.Missing, name)
            {
                Create = () => target.Client.Issuers.DefineAsync(issuer.Name, issuer, stop),
            },
            var there when TextOf(there) != TextOf(issuer) => new(
                SiteGap.Differs,
                name,
                "it has other keys, rules or denied users at each site: apply each restriction at both"
            ),
            { KeyIds: [], Error: { } error } => new(
                SiteGap.Differs,
                name,
                $"{target.Name} has none of its keys: {error}"
            ),
            _ => null,
        };

        static string TextOf(IssuerInfo one) =>
            AccessText.Of(
                JsonSerializer.SerializeToElement(
                    one with
                    {
                        KeyIds = [],
                        Error = null,
                        Revision = 0,
                    },
                    CliJson.Default.IssuerInfo
                )
            );
    }
}
