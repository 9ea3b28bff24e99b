using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Decides which <see cref="RevocationNotice"/> a change of a token or an issuer causes.</summary>
internal static class RevocationNotices
{
    /// <summary>
    /// The same secret is one credential under any name. But the name of a site's or a replica's token says whom it
    /// admits, so revoking one site's token leaves the links of the others alone, even if they all use one secret.
    /// </summary>
    public static string IdOf(string name, TokenRow token) =>
        RevocationNotice.Digest(
            "token",
            Rights.IsForNodes(token.Right) ? name : "",
            Convert.ToHexStringLower(token.Hash.AsSpan())
        );

    /// <summary>What a site adds to the transaction that writes or deletes a token, a role or an issuer.</summary>
    /// <param name="rows">The leader's current rows.</param>
    /// <param name="after">The row's new value; null if it is deleted.</param>
    public static Operation[] OfChange(NodeServices node, IRowReader rows, string table, string name, byte[]? after)
    {
        if (OwnSite.Read(rows) is null)
        {
            return [];
        }

        var now = node.Consensus.Clock.GetUtcNow();
        var before = rows.Get(table, Encoding.UTF8.GetBytes(name), rows.Position.Revision);
        IEnumerable<RevocationNotice> notices = table switch
        {
            SystemTables.Tokens when before is not null => OfToken(name, TokenRow.Read(before.Value), after, now),
            SystemTables.Issuers => OfIssuer(name, before, after),
            _ => [],
        };
        var time = UnixTime.ToMicroseconds(now);
        return RevocationNotice.Store([
            .. notices.Select(one =>
                one with
                {
                    At = Math.Max(time, (RevocationNotice.Find(rows, one.Id)?.At ?? 0) + 1),
                }
            ),
        ]);
    }

    private static RevocationNotice[] OfToken(string name, TokenRow before, byte[]? after, DateTimeOffset now)
    {
        if (after is not null && TokenRow.Read(after).Hash.AsSpan().SequenceEqual(before.Hash.AsSpan()))
        {
            return [];
        }

        var end = before.Expires < now ? now : before.Expires;
        return
        [
            new(
                IdOf(name, before),
                At: 0,
                Expires: end < DateTimeOffset.MaxValue - RevocationNotice.Grace ? end + RevocationNotice.Grace : null
            ),
        ];
    }

    private static IEnumerable<RevocationNotice> OfIssuer(string name, Row? before, byte[]? after)
    {
        var old = before is null ? null : IssuerRow.Read(name, before.Value);
        if (after is null)
        {
            return old is null ? [] : [new RevocationNotice(old.Id, At: 0)];
        }

        var issuer = IssuerRow.Read(name, after);
        return issuer
            .Denied.Except(old is not null && old.Iss == issuer.Iss ? old.Denied : [], StringComparer.Ordinal)
            .Select(subject => new RevocationNotice(issuer.IdOfDenial(subject), At: 0, subject));
    }
}
