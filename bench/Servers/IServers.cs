using System.Net;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench.Servers;

/// <summary>The server processes under test: three of one product, or a single one for comparison.</summary>
internal interface IServers : IAsyncDisposable
{
    /// <summary>The product's name in the report.</summary>
    string Name { get; }

    /// <summary>Its protocol.</summary>
    IDialect Dialect { get; }

    /// <summary>The processes, for their processor time.</summary>
    IReadOnlyList<int> ProcessIds { get; }

    /// <summary>Starts the processes and waits until they serve.</summary>
    Task StartAsync(CancellationToken stop);

    /// <summary>Clears what earlier writes left in the servers, where that would slow the next round.</summary>
    Task FlushAsync(CancellationToken stop) => Task.CompletedTask;

    /// <summary>Finds the node that clients are to speak to, now.</summary>
    Task<IPEndPoint> NodeAsync(Via via, CancellationToken stop);
}
