using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

internal sealed record SubscriptionRow(string Name, Row Row)
{
    public SubscriptionDefinition Definition { get; } = SubscriptionDefinition.Read(Row.Value);

    /// <summary>The row of a name; null for none.</summary>
    public static Row? RowOf(IRowReader rows, string name) =>
        rows.Get(SystemTables.Subscriptions, Encoding.UTF8.GetBytes(name), rows.Position.Revision);

    public static SubscriptionRow? Find(IRowReader rows, string name) =>
        RowOf(rows, name) is { } row ? new SubscriptionRow(name, row) : null;

    /// <summary>The names of all subscriptions, in order.</summary>
    public static List<string> Names(IRowReader rows) =>
        [
            .. rows.Range(SystemTables.Subscriptions, KeyRange.All, rows.Position.Revision)
                .Select(static row => Encoding.UTF8.GetString(row.Key.Span)),
        ];

    /// <summary>
    /// Reads the subscription's saved progress. After a restore to a revision there may be none, and it then starts at
    /// the first change after its creation. The cluster id 0 is not this cluster's, so it starts paused, like any
    /// restored subscription.
    /// </summary>
    public SubscriptionProgress ReadProgress(IRowReader rows) =>
        rows.ProgressOf(Name, ProgressPart.Position) is { } record
            ? SubscriptionProgress.Read(record)
            : new SubscriptionProgress(Cluster: 0, new EventPosition(Row.Created + 1, 0));
}
