using System.Buffers.Text;
using System.Globalization;
using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>How well a site can serve clients, from best to worst. The numbers are stored, and sent to sites.</summary>
internal enum SiteStanding
{
    Current,

    /// <summary>It lags, and still has its clients.</summary>
    LaggingInService,

    /// <summary>It lacks old writes of a site that responds.</summary>
    Lagging,

    /// <summary>It can't write its own rows until it has caught up with the other sites, which all respond.</summary>
    Held,

    /// <summary>The same, but it waits for a site that does not respond, perhaps until an operator acts.</summary>
    Waiting,

    /// <summary>It can't serve, whatever the other sites do.</summary>
    Blocked,

    /// <summary>It copies, and still has its clients.</summary>
    CopyingInService,

    /// <summary>It lacks whole rows. It comes last, because an error is better than a table that looks empty.</summary>
    Copying,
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
