using System.Collections.Concurrent;
using System.Diagnostics;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Failover;

/// <summary>
/// Sends a write through one node every few milliseconds without waiting for earlier ones, and records when each is
/// acknowledged. So a hanging write does not hide that later ones succeed.
/// </summary>
internal sealed class Prober : IAsyncDisposable
{
    private const int MostUnderWay = 2_000;

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false, UseCookies = false })
    {
        Timeout = TimeSpan.FromSeconds(10),
    };
    private readonly CancellationTokenSource _end = new();
    private readonly ConcurrentQueue<(long Sent, long Acknowledged)> _acknowledged = new();
    private readonly IFailoverServers _servers;
    private readonly int _asked;
    private readonly PeriodicTimer _beat;
    private readonly Task _sending;
    private int _underWay;
    private int _failed;

    /// <param name="servers">The cluster.</param>
    /// <param name="asked">Through which node.</param>
    /// <param name="every">How often.</param>
    public Prober(IFailoverServers servers, int asked, TimeSpan every)
    {
        (_servers, _asked, _beat) = (servers, asked, new PeriodicTimer(every));
        _sending = SendAsync();
    }

    /// <summary>How many were rejected, or not responded to.</summary>
    public int Failed => Volatile.Read(ref _failed);

    /// <summary>Whether a write that was sent after a moment is acknowledged.</summary>
    public bool HasServedSince(long moment) => _acknowledged.Any(write => write.Sent > moment);

    /// <summary>
    /// When the first acknowledgement came, as a <see cref="Stopwatch.GetTimestamp"/>; null while there is none.
    /// </summary>
    public long? FirstAcknowledgement => _acknowledged.IsEmpty ? null : _acknowledged.Min(write => write.Acknowledged);

    /// <summary>The longest time without an acknowledgement, of those that ended after a moment.</summary>
    public TimeSpan LongestGapSince(long moment)
    {
        var longest = 0L;
        var last = moment;
        foreach (var at in _acknowledged.Select(write => write.Acknowledged).Order())
        {
            if (at > moment)
            {
                longest = Math.Max(longest, at - last);
            }

            last = at;
        }

        return Stopwatch.GetElapsedTime(0, longest);
    }

    /// <summary>
    /// Stops sending, and gives the writes in flight some more time. The rest count as failed, because a product may
    /// take much longer to report a write that it has lost.
    /// </summary>
    public async Task FinishAsync(TimeSpan limit)
    {
        _beat.Dispose();
        _end.CancelAfter(limit);
        await _sending;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _beat.Dispose();
        await _end.CancelAsync();
        await _sending;
        _http.Dispose();
        _end.Dispose();
    }

    private async Task SendAsync()
    {
        var writes = new List<Task>();
        for (var key = 0; await _beat.WaitForNextTickAsync(); key++)
        {
            if (Volatile.Read(ref _underWay) < MostUnderWay)
            {
                writes.Add(WriteAsync(key % 1_000));
            }
            else
            {
                Interlocked.Increment(ref _failed);
            }
        }

        await Task.WhenAll(writes);
    }

    private async Task WriteAsync(int key)
    {
        Interlocked.Increment(ref _underWay);
        var sent = Stopwatch.GetTimestamp();
        try
        {
            using var request = _servers.Write(_asked, key);
            using var answer = await _http.SendAsync(request, _end.Token);
            if (answer.IsSuccessStatusCode)
            {
                _acknowledged.Enqueue((sent, Stopwatch.GetTimestamp()));
            }
            else
            {
                Interlocked.Increment(ref _failed);
            }
        }
        catch (Exception lost)
            when (lost is HttpRequestException or OperationCanceledException or ObjectDisposedException)
        {
            Interlocked.Increment(ref _failed);
        }
        finally
        {
            Interlocked.Decrement(ref _underWay);
        }
    }
}
