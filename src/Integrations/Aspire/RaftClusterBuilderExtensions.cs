using Aspire.Hosting.ApplicationModel;
using Microsoft.Extensions.DependencyInjection;
using RaftCluster.Testing;

namespace Aspire.Hosting;

/// <summary>Adds a RaftCluster to an app host.</summary>
public static class RaftClusterBuilderExtensions
{
    /// <summary>Adds a cluster whose nodes run as processes on this machine. It is excluded from deployments.</summary>
    /// <param name="builder">The app host.</param>
    /// <param name="name">The resource's name. Services find the connection string <c>raft</c> by themselves.</param>
    /// <param name="nodes">The number of nodes, from 1 to 9.</param>
    /// <param name="port">The first of a consecutive range with two ports per node; null picks free ports.</param>
    /// <param name="dataFolder">
    /// A folder that preserves the data between runs, which requires a port; null starts empty each time.
    /// </param>
    public static IResourceBuilder<RaftClusterResource> AddRaftCluster(
        this IDistributedApplicationBuilder builder,
        [ResourceName] string name,
        int nodes = 3,
        int? port = null,
        string? dataFolder = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentOutOfRangeException.ThrowIfLessThan(nodes, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(nodes, 9);
        if (port is { } specifiedPort)
        {
            ArgumentOutOfRangeException.ThrowIfLessThan(specifiedPort, 1, nameof(port));
            ArgumentOutOfRangeException.ThrowIfGreaterThan(specifiedPort, 65_536 - (2 * nodes), nameof(port));
        }
        else if (dataFolder is not null)
        {
            throw new ArgumentException(
                "A fixed port is required with dataFolder, because the stored data contains the nodes' addresses.",
                nameof(port)
            );
        }

        // The first half are the HTTP ports, and the second half the peer ports.
        var ports = port is { } first ? [.. Enumerable.Range(first, 2 * nodes)] : FreePorts.Find(2 * nodes);
        var addresses = Enumerable
            .Range(0, nodes)
            .Select(i => new NodeAddress($"n{i + 1}", ports[i], ports[nodes + i]))
            .ToList();
        var cluster = builder
            .AddResource(new RaftClusterResource(name, addresses.ConvertAll(address => address.Http)))
            .WithInitialState(
                new()
                {
                    ResourceType = "RaftCluster",
                    State = KnownResourceStates.Starting,
                    Properties = [],
                }
            )
            .ExcludeFromManifest();

        // When the app is published instead of run, no nodes are started.
        if (!builder.ExecutionContext.IsRunMode)
        {
            return cluster;
        }

        _ = builder.Services.AddKeyedSingleton<TemporaryFolder>(name);

        // The cluster has no process of its own. It announces its connection string and counts as running once all its
        // nodes are healthy.
        var started = addresses.ConvertAll(address => AddNode(cluster, address, addresses, dataFolder));
        return cluster.OnInitializeResource(
            async (resource, initializing, cancellationToken) =>
            {
                await Task.WhenAll(
                    started.Select(node =>
                        initializing.Notifications.WaitForResourceHealthyAsync(node, cancellationToken)
                    )
                );
                await initializing.Eventing.PublishAsync(
                    new ConnectionStringAvailableEvent(resource, initializing.Services),
                    cancellationToken
                );
                await initializing.Notifications.PublishUpdateAsync(
                    resource,
                    state => state with { State = KnownResourceStates.Running }
                );
            }
        );
    }

    /// <summary>Adds the process of one node.</summary>
    /// <returns>The name of the node's resource.</returns>
    private static string AddNode(
        IResourceBuilder<RaftClusterResource> cluster,
        NodeAddress address,
        List<NodeAddress> all,
        string? dataFolder
    )
    {
        var builder = cluster.ApplicationBuilder;
        var name = cluster.Resource.Name;
        var command = NodeCommand.Find();
        string[] arguments =
        [
            .. command.Arguments,
            "--node",
            address.Id,
            "--http",
            address.Http,
            "--peer",
            address.Peer,
            "--members",
            string.Join(',', all.Select(member => $"{member.Id}={member.Http}/{member.Peer}")),
        ];
        return builder
            .AddExecutable($"{name}-{address.Id}", command.FileName, builder.AppHostDirectory, arguments)
            .WithArgs(context =>
            {
                var folder =
                    dataFolder ?? context.ExecutionContext.Services.GetRequiredKeyedService<TemporaryFolder>(name).Path;
                context.Args.Add(
                    $"--data={Path.GetFullPath(Path.Combine(folder, address.Id), builder.AppHostDirectory)}"
                );
            })
            // Nodes advertise their own addresses to clients, so they are not proxied.
            .WithHttpEndpoint(address.HttpPort, address.HttpPort, isProxied: false)
            .WithEndpoint("http", endpoint => endpoint.TargetHost = "127.0.0.1")
            .WithUrl($"{address.Http}/ui", "Console")
            .WithHttpHealthCheck("/readyz")
            .WithParentRelationship(cluster.Resource)
            .Resource.Name;
    }

    private sealed record NodeAddress(string Id, int HttpPort, int PeerPort)
    {
        internal string Http => $"http://127.0.0.1:{HttpPort}";

        internal string Peer => $"127.0.0.1:{PeerPort}";
    }
}
