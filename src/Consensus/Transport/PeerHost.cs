using System.Net;
using System.Net.Sockets;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// Connects to where another node is now. A name is looked up again for a new connection, since it may lead elsewhere by then; when that
/// fails or takes long, it is taken to lead where it led last: nodes that know each other need no name server.
/// </summary>
/// <param name="address">The node's address.</param>
/// <param name="resolve">Finds the addresses of a name.</param>
/// <param name="time">The clock.</param>
internal sealed class PeerHost(PeerAddress address, Func<string, Task<IPAddress[]>> resolve, TimeProvider time)
{
    /// <summary>One answer does for so long: a node that is down is tried ten times a second, on each of its channels.</summary>
    internal static readonly TimeSpan Fresh = TimeSpan.FromSeconds(1);

    /// <summary>So long an answer is waited for when there is an older one.</summary>
    internal static readonly TimeSpan TimeLimit = TimeSpan.FromMilliseconds(50);

    private readonly Lock _asking = new();
    private Task<Answer>? _lookup;
    private long _askedAt;
    private volatile IPAddress[]? _known;
    private int _first;
    private volatile bool _isElsewhere;
    private volatile bool _isFound;
    private volatile EndPoint? _reachedHere;

    /// <summary>
    /// Where the node may be as well, as this one was told at its start: when all nodes have moved at once, the members' addresses lead nowhere.
    /// </summary>
    public PeerHost? Elsewhere { private get; init; }

    /// <summary>The node answered. If it did so where the members know it, it is looked for nowhere else from then on.</summary>
    /// <param name="at">The other end of that connection. Channels connect side by side, so the order of attempts does not tell it.</param>
    public void Found(EndPoint at)
    {
        var isHere = at.Equals(_reachedHere);
        _isElsewhere = !isHere;
        _isFound |= isHere;
    }

    /// <summary>Nobody, or somebody else, answered: the next attempt begins at the other address.</summary>
    public void Missed() => _isElsewhere = Elsewhere is not null && !_isFound && !_isElsewhere;

    /// <summary>Connects.</summary>
    /// <param name="token">Ends the attempt; the next one begins with another address then.</param>
    /// <exception cref="SocketException">Nobody listens there, or can't be reached; that it refuses says every address.</exception>
    public async ValueTask<Socket> ConnectAsync(CancellationToken token)
    {
        if (Elsewhere is not { } other || _isFound)
        {
            return await ConnectHereAsync(token).ConfigureAwait(false);
        }

        var (first, second) = _isElsewhere ? (other, this) : (this, other);
        try
        {
            return await first.ConnectHereAsync(token).ConfigureAwait(false);
        }
        catch (SocketException)
        {
            _isElsewhere = second == other;
            return await second.ConnectHereAsync(token).ConfigureAwait(false);
        }
    }

    /// <summary>Connects, to one address after the other where a name has several.</summary>
    private async ValueTask<Socket> ConnectHereAsync(CancellationToken token)
    {
        var addresses = address.Ip is { } ip ? [ip] : await FindAsync(token).ConfigureAwait(false);
        SocketException? failed = null;
        var first = Volatile.Read(ref _first);
        for (var tried = 0; tried < addresses.Length; tried++)
        {
            var turn = (first + tried) % addresses.Length;
            var to = addresses[turn];
            var connecting = new Socket(to.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
            try
            {
                await connecting.ConnectAsync(new IPEndPoint(to, address.Port), token).ConfigureAwait(false);
                Volatile.Write(ref _first, turn);
                _reachedHere = connecting.RemoteEndPoint;
                return connecting;
            }
            catch (Exception lost)
            {
                connecting.Dispose();
                if (lost is not SocketException unable)
                {
                    Volatile.Write(ref _first, turn + 1);
                    throw;
                }

                failed = failed is null or { SocketErrorCode: SocketError.ConnectionRefused } ? unable : failed;
            }
        }

        throw failed!;
    }

    private async ValueTask<IPAddress[]> FindAsync(CancellationToken token)
    {
        Task<Answer> lookup;
        lock (_asking)
        {
            if (_lookup is null || (_lookup.IsCompleted && time.GetElapsedTime(_askedAt) >= Fresh))
            {
                (_lookup, _askedAt) = (AskAsync(), time.GetTimestamp());
            }

            lookup = _lookup;
        }

        if (_known is not { } known)
        {
            var first = await lookup.WaitAsync(token).ConfigureAwait(false);
            return first.Addresses ?? throw first.Fault!;
        }

        try
        {
            return (await lookup.WaitAsync(TimeLimit, time, token).ConfigureAwait(false)).Addresses ?? known;
        }
        catch (TimeoutException)
        {
            return known;
        }
    }

    private async Task<Answer> AskAsync()
    {
        try
        {
            // The system's call may take its thread for seconds.
            var found = await Task.Run(() => resolve(address.Host)).ConfigureAwait(false);
            if (found.Length == 0)
            {
                return new(null, new SocketException((int)SocketError.HostNotFound));
            }

            _known = found;
            return new(found, null);
        }
        catch (SocketException none)
        {
            return new(null, none);
        }
    }

    /// <summary>What came of looking a name up: addresses, or why there are none.</summary>
    private readonly record struct Answer(IPAddress[]? Addresses, SocketException? Fault);
}
