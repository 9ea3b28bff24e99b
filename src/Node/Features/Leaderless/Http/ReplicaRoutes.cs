using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using static RaftCluster.Node.Http.RouteVerb;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>The operators' routes. Requests for rows use the core's routes and <see cref="TableDispatch"/>.</summary>
internal static class ReplicaRoutes
{
    private const string HoldersPart = "/holders/";

    private static readonly Route _tableReplicas = new(
        "/v1/tables/{table}/copies",
        Get(TableReplicas.GetAsync, ReplicaSpec.Get),
        Post(Audited.As("table.compare", TableReplicas.PostAsync), ReplicaSpec.Compare)
    )
    {
        RightToRead = Permissions.Read,
    };

    private static readonly Route _tablePlacement = new(
        "/v1/tables/{table}/placement",
        Get(TablePlacement.GetAsync, ReplicaSpec.GetPlacement)
    )
    {
        RightToRead = Permissions.Read,
    };

    private static readonly Route _tableHolders = new(
        "/v1/tables/{table}/holders/{key}",
        Get(TablePlacement.GetHoldersAsync, ReplicaSpec.GetHolders)
    )
    {
        RightToRead = Permissions.Read,
    };

    private static readonly Route _moves = new(
        "/v1/placement",
        Put(Audited.As("placement.pause", TablePlacement.PutAsync), ReplicaSpec.Pause)
    );

    private static readonly Route _load = new(
        "/v1/placement/rows",
        Post(Audited.As("backup.load", TablePlacement.LoadAsync), ReplicaSpec.Load)
    );

    public static IReadOnlyList<Route> All { get; } = [_tableReplicas, _tablePlacement, _tableHolders, _moves, _load];

    public static Route? Find(Call call)
    {
        var path = call.Target.Path;
        if (!path.StartsWith(Routes.TableRoot, StringComparison.Ordinal))
        {
            return path == _moves.Path ? _moves
                : path == _load.Path ? _load
                : null;
        }

        // The core has already recorded the table.
        var tableEnd = Routes.TableRoot.Length + call.TableText.Length;
        var rest = path.AsSpan(tableEnd);
        if (rest.StartsWith(HoldersPart, StringComparison.Ordinal))
        {
            call.SetPathParts(call.TableText, keyStart: tableEnd + HoldersPart.Length);
            return _tableHolders;
        }

        return rest switch
        {
            "/copies" => _tableReplicas,
            "/placement" => _tablePlacement,
            _ => null,
        };
    }
}
