using System.Buffers.Text;
using System.Globalization;
using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// How well a site can serve clients, from best to worst. Each site's <see cref="SiteFitness"/> compares its own with
/// the others', to decide whether <c>/readyz?sites=true</c> fails, so that a load balancer sends its clients elsewhere.
/// </summary>
/// <remarks>
/// Stale rows are better than rejected writes, and those are better than missing rows. A site is "in service" if it
/// passed its last check. It then ranks above one that returns in the same state, because it has the clients' latest
/// writes. The numbers are stored, sent to other sites and compared, so they must not change.
/// </remarks>
internal enum SiteStanding
{
    Current = 0,

    /// <summary>It lags, and still has its clients.</summary>
    LaggingInService = 1,

    /// <summary>It lacks old writes of a site that responds.</summary>
    Lagging = 2,

    /// <summary>It can't write its own rows until it has caught up with the other sites, which all respond.</summary>
    Held = 3,

    /// <summary>The same, but it waits for a site that does not respond, perhaps until an operator acts.</summary>
    Waiting = 4,

    /// <summary>It can't serve, whatever the other sites do.</summary>
    Blocked = 5,

    /// <summary>It copies, and still has its clients.</summary>
    CopyingInService = 6,

    /// <summary>It lacks whole rows. It comes last, because an error is better than a table that looks empty.</summary>
    Copying = 7,
}

/// <summary>
/// The row <c>$standing</c> of <c>$sites</c>. Only the leader knows the links, but any node responds to other sites.
/// </summary>
internal static class StandingRow
{
    private static ReadOnlySpan<byte> Key => "$standing"u8;

    public static SiteStanding Read(IRowReader rows) =>
        rows.Get(SystemTables.Sites, Key, rows.Position.Revision) is { } row
        && Utf8Parser.TryParse(row.Value.Span, out int number, out _)
            ? (SiteStanding)number
            : SiteStanding.Current;

    public static Transaction ToWrite(SiteStanding standing) =>
        Transaction.Of(
            new Operation.Put(
                SystemTables.Sites,
                Key.ToArray(),
                Encoding.UTF8.GetBytes(((int)standing).ToString(CultureInfo.InvariantCulture)),
                SystemTables.ContentType
            )
        );
}
