using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;

namespace RaftCluster.Shared;

/// <summary>
/// Looks up host names on threads of its own. .NET's asynchronous lookups hold a thread of the pool for as long as the
/// name server is silent, and consensus runs on that pool. Concurrent callers share the lookup of a name. Each purpose
/// has its own instance, so that its lookups never wait behind those of another.
/// </summary>
/// <param name="maxThreads">How many lookups may run at a time. Further ones wait for their turn.</param>
/// <param name="lookUp">The lookup, which blocks its thread.</param>
internal sealed class HostResolver(int maxThreads, Func<string, IPAddress[]> lookUp)
{
    // Holds one item for each thread that runs.
    private readonly Channel<bool> _threads = Channel.CreateBounded<bool>(maxThreads);
    private readonly ConcurrentDictionary<string, (Task<IPAddress[]> Result, long StartedAt)> _running = [];

    /// <summary>For the nodes of the cluster.</summary>
    public static HostResolver Members { get; } = OfSystem();

    /// <summary>For the nodes of other sites.</summary>
    public static HostResolver Sites { get; } = OfSystem();

    /// <summary>For the few services that the node's options name: S3, and the collector of traces.</summary>
    public static HostResolver Services { get; } = OfSystem();

    public static HostResolver Issuers { get; } = OfSystem();

    public static HostResolver Webhooks { get; } = OfSystem();

    /// <summary>How long the oldest running lookup has waited; zero if none runs.</summary>
    public TimeSpan LongestWait =>
        TimeSpan.FromMilliseconds(
            _running.Select(static one => Environment.TickCount64 - one.Value.StartedAt).DefaultIfEmpty().Max()
        );

    /// <summary>Returns the addresses of a name. An IP address needs no lookup.</summary>
    /// <param name="host">The name or IP address.</param>
    /// <param name="token">Ends the caller's wait. A lookup that has begun can't be interrupted.</param>
    /// <exception cref="SocketException">The lookup has failed.</exception>
    public async Task<IPAddress[]> ResolveAsync(string host, CancellationToken token)
    {
        if (IPAddress.TryParse(host, out var literal))
        {
            return [literal];
        }

        if (!_running.TryGetValue(host, out var shared))
        {
            await _threads.Writer.WriteAsync(true, token).ConfigureAwait(false);
            var own = new TaskCompletionSource<IPAddress[]>(TaskCreationOptions.RunContinuationsAsynchronously);
            shared = _running.GetOrAdd(host, (own.Task, Environment.TickCount64));
            if (shared.Result == own.Task)
            {
                Start(host, own);
            }
            else
            {
                _ = _threads.Reader.TryRead(out _);
            }
        }

        return await shared.Result.WaitAsync(token).ConfigureAwait(false);
    }

#pragma warning disable RS0030 // This is the one direct lookup.
    private static HostResolver OfSystem() => new(maxThreads: 64, Dns.GetHostAddresses);
#pragma warning restore RS0030

    private void Start(string host, TaskCompletionSource<IPAddress[]> result)
    {
        try
        {
            new Thread(() => Run(host, result, lookUp)) { IsBackground = true, Name = "name lookup" }.UnsafeStart();
        }
        catch (OutOfMemoryException)
        {
            // The process may start no more threads.
            Run(host, result, static _ => throw new SocketException((int)SocketError.TryAgain));
        }
    }

    private void Run(string host, TaskCompletionSource<IPAddress[]> result, Func<string, IPAddress[]> find)
    {
        try
        {
            var found = find(host);
            _ = _running.TryRemove(host, out _);
            result.SetResult(found);
        }
        catch (Exception failed)
        {
            _ = _running.TryRemove(host, out _);
            result.SetException(failed);

            // All callers may have given up, and the exception would then be reported as unobserved.
            _ = result.Task.Exception;
        }

        _ = _threads.Reader.TryRead(out _);
    }
}
