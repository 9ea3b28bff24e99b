using System.Collections.Immutable;
using Grpc.Core;
using Grpc.Net.Client;
using RaftCluster.Cli.EtcdMessages;

namespace RaftCluster.Cli;

/// <summary>
/// A gRPC client for one cluster that speaks etcd's protocol. It retries transient failures at the next node.
/// </summary>
/// <param name="name">The cluster's name in messages.</param>
/// <param name="endpoints">Where the nodes are.</param>
/// <param name="login">The credentials.</param>
/// <param name="timeLimit">How long to keep retrying.</param>
/// <param name="connectTimeout">How long one attempt to connect may take.</param>
/// <param name="terminal">Provides the clock.</param>
internal sealed class EtcdNodes(
    string name,
    ImmutableArray<Uri> endpoints,
    EtcdLogin login,
    TimeSpan timeLimit,
    TimeSpan connectTimeout,
    Terminal terminal
) : IDisposable
{
    /// <summary>
    /// The maximum response size. A single row always fits, because etcd by default accepts no request this large.
    /// </summary>
    private const int MaxResponseLength = 64 << 20;

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    private readonly GrpcChannel?[] _channels = new GrpcChannel?[endpoints.Length];
    private readonly Lock _gate = new();
    private int _currentNode;
    private string? _token = login.Token;
    private long _lastWriteInDoubtAt;

    /// <summary>The deadline of one request. A write is applied within this time or not at all.</summary>
    private TimeSpan RequestTimeout => connectTimeout + TimeSpan.FromSeconds(8);

    /// <summary>The cluster's name in messages.</summary>
    internal string Name => name;

    /// <summary>Whether a write with an unknown outcome may still be applied.</summary>
    internal bool HasWriteInDoubt =>
        Volatile.Read(ref _lastWriteInDoubtAt) is > 0 and var at && terminal.Time.GetElapsedTime(at) < RequestTimeout;

    /// <summary>When a write's outcome was last unknown; 0 for never.</summary>
    internal long LastWriteInDoubtAt => Volatile.Read(ref _lastWriteInDoubtAt);

    /// <summary>Makes a call, retrying until there is a response.</summary>
    /// <param name="start">Starts the call.</param>
    /// <param name="stop">Cancels the call.</param>
    /// <param name="isWrite">Whether the call is a write, so that an unknown outcome must be recorded.</param>
    /// <exception cref="RpcException">It was rejected.</exception>
    /// <exception cref="EtcdException">No node responded.</exception>
    internal async Task<T> CallAsync<T>(
        Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> start,
        CancellationToken stop,
        bool isWrite = false
    )
    {
        var begun = terminal.Time.GetTimestamp();
        var hasLoggedIn = false;
        while (true)
        {
            var at = Volatile.Read(ref _currentNode);
            try
            {
                using var call = start(Invoker(at), await OptionsAsync(RequestTimeout, stop));
                return await call.ResponseAsync;
            }
            catch (RpcException failed) when (!stop.IsCancellationRequested && IsTransient(failed))
            {
                // Only "too many requests" proves that the write was not applied.
                if (isWrite && failed.StatusCode is not StatusCode.ResourceExhausted)
                {
                    Volatile.Write(ref _lastWriteInDoubtAt, terminal.Time.GetTimestamp());
                }

                if (terminal.Time.GetElapsedTime(begun) >= timeLimit)
                {
                    throw EtcdException.Of(name, failed);
                }

                MoveToNextNode(at);
                await Task.Delay(_pause, terminal.Time, stop);
            }
            catch (RpcException old)
                when (old.StatusCode == StatusCode.Unauthenticated && login.User is not null && !hasLoggedIn)
            {
                // etcd does not recognize a token that has been idle for a while, or that another node issued.
                hasLoggedIn = true;
                ResetLogin();
            }
            catch (RpcException cancelled) when (stop.IsCancellationRequested)
            {
                throw new OperationCanceledException(cancelled.Message, cancelled, stop);
            }
            catch (RpcException rejected)
            {
                // An import calls two clusters. Record which one it was, for NameOf.
                rejected.Data[nameof(Name)] = name;
                throw;
            }
        }
    }

    /// <summary>Returns the name of the cluster that rejected a call.</summary>
    internal static string NameOf(RpcException rejected) => rejected.Data[nameof(Name)] as string ?? "a server";

    /// <summary>Opens a stream.</summary>
    internal async Task<T> OpenAsync<T>(Func<CallInvoker, CallOptions, T> open, CancellationToken stop) =>
        open(Invoker(Volatile.Read(ref _currentNode)), await OptionsAsync(wait: null, stop));

    /// <summary>Whether a failure is transient, so that a retry may succeed.</summary>
    internal static bool IsTransient(RpcException failed) =>
        !EtcdException.IsUntrusted(failed)
        && failed.StatusCode switch
        {
            StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.Cancelled => true,
            StatusCode.ResourceExhausted => failed.Status.Detail.Contains(
                "too many requests",
                StringComparison.Ordinal
            ),
            // A connection that ended.
            StatusCode.Internal or StatusCode.Unknown => failed.InnerException is HttpRequestException or IOException
                || failed.Status.DebugException is HttpRequestException or IOException,
            _ => false,
        };

    /// <summary>Moves to the next node, unless another call has already done so.</summary>
    internal void MoveToNextNode(int at) =>
        Interlocked.CompareExchange(ref _currentNode, (at + 1) % endpoints.Length, at);

    internal void MoveToNextNode() => MoveToNextNode(Volatile.Read(ref _currentNode));

    /// <summary>Discards a login token that the server no longer accepts.</summary>
    internal void ResetLogin() => _token = login.Token;

    public void Dispose()
    {
        foreach (var channel in _channels)
        {
            channel?.Dispose();
        }
    }

    /// <summary>
    /// Logs in if necessary, and builds the options of a call. A null <paramref name="wait"/> sets no deadline.
    /// </summary>
    private async Task<CallOptions> OptionsAsync(TimeSpan? wait, CancellationToken stop)
    {
        if (login.User is { } user && _token is null)
        {
            var request = new AuthenticateRequest { Name = user, Password = login.Password };
            var options = new CallOptions(deadline: DateTime.UtcNow + RequestTimeout, cancellationToken: stop);
            _token = (
                await new Auth.AuthClient(Invoker(Volatile.Read(ref _currentNode))).AuthenticateAsync(request, options)
            ).Token;
        }

        // With this header, a node without a leader rejects the call instead of holding it, so the next node is tried.
        var headers = new Metadata { { "hasleader", "true" } };
        if (_token is not null)
        {
            headers.Add("token", _token);
        }

        return new CallOptions(headers, wait is { } max ? DateTime.UtcNow + max : null, stop);
    }

    private CallInvoker Invoker(int at)
    {
        lock (_gate)
        {
            return (
                _channels[at] ??= GrpcChannel.ForAddress(
                    endpoints[at],
                    new GrpcChannelOptions
                    {
                        HttpHandler = login.Handler(connectTimeout),
                        DisposeHttpClient = true,
                        MaxReceiveMessageSize = MaxResponseLength,
                        MaxSendMessageSize = null,
                    }
                )
            ).CreateCallInvoker();
        }
    }
}
