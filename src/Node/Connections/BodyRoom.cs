using System.Buffers;
using System.IO.Pipelines;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Connections;

/// <summary>How the receipt of a body ended.</summary>
internal enum Receipt
{
    /// <summary>All of it is there.</summary>
    Whole,

    /// <summary>It is longer than its limit.</summary>
    TooLong,

    /// <summary>The bodies of other requests take the memory.</summary>
    NoRoom,

    /// <summary>The client stopped sending.</summary>
    Stalled,
}

/// <summary>
/// The memory for the bodies of all open requests, whatever their protocol. The server's flow control does not bound
/// it: a window opens again for bytes that were only looked at, and each stream of a connection can begin a body and
/// leave it so.
/// </summary>
/// <param name="most">How many bytes there are.</param>
/// <param name="longestStall">How long a client may send nothing in the middle of a body.</param>
/// <param name="whole">The room that this one is a part of; null for that of a node.</param>
internal sealed class BodyRoom(long most, TimeSpan longestStall, BodyRoom? whole = null)
{
    /// <summary>A body up to this length takes no room once it is whole, and may use the last quarter before.</summary>
    private const int Short = 64 << 10;

    /// <summary>
    /// Each stream has one block of the server's memory anyway, and the server ends it if it stalls there.
    /// </summary>
    private const int Block = 4 << 10;

    /// <summary>What the server holds for a stream besides its bytes.</summary>
    private const int StreamOverhead = 8 << 10;

    /// <summary>What parsing and checking take for one value or name of JSON.</summary>
    private const int PerToken = 32;

    private const long Largest = 256 << 20;

    private long _taken;

    /// <summary>Makes the room of a node.</summary>
    public BodyRoom()
        : this(OfNode, TimeSpan.FromSeconds(30)) => CountsCopies = OfNode < Largest;

    /// <summary>
    /// The bytes that a node has: an eighth of the memory that the process may use, from 16 to 256 MiB.
    /// </summary>
    public static long OfNode => Math.Clamp(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 8, 16 << 20, Largest);

    /// <summary>How long a client may send nothing in the middle of a body.</summary>
    public TimeSpan LongestStall => longestStall;

    /// <summary>
    /// Whether a long JSON body also takes room for the row and the entry that its request makes of it. A large heap
    /// has that to spare.
    /// </summary>
    public bool CountsCopies { get; init; }

    /// <summary>How many bytes are taken.</summary>
    public long Taken => Volatile.Read(ref _taken);

    /// <summary>
    /// The part that a request's connection may use. One client that fills its part leaves room for the others.
    /// </summary>
    public BodyRoom PartOf(HttpContext http) => http.Features.Get<HeldConnection>() is { } connection
        ? connection.Bodies ??= new BodyRoom(most / 3 * 2, longestStall, this)
        : this;

    /// <summary>Takes room for a whole message; false when there is not enough.</summary>
    public bool TryTake(long bytes)
    {
        MemoryReturn.WhenNearLimit(bytes);
        return TryTake(bytes, isShort: bytes <= Short);
    }

    /// <summary>
    /// Takes the room that parsing a body needs, until its request ends. JSON of many short values takes many times its
    /// length. A request that is alone always gets the room.
    /// </summary>
    public bool TryTakeToParse(HttpContext http, ReadOnlySpan<byte> json)
    {
        var tokens = json.Length <= Block ? 0L : json.Count((byte)',') + json.Count((byte)':') + json.Count((byte)'[');
        var copies = CountsCopies && json.Length > Short ? 2L * json.Length : 0;
        return TryTakeBeside(http, Math.Min((tokens * PerToken) + copies, (most / 8 * 3) - json.Length));
    }

    /// <summary>Takes room for what a request makes of its body, until the request ends.</summary>
    public bool TryTakeBeside(HttpContext http, long bytes) =>
        bytes <= Short || Share.Of(PartOf(http), http).TryGrowTo(Math.Min(bytes, most / 8 * 3));

    /// <summary>Gives it back.</summary>
    public void Return(long bytes)
    {
        Interlocked.Add(ref _taken, -bytes);
        whole?.Return(bytes);
    }

    /// <summary>
    /// Waits until all of a request's body is here, and leaves it in the request's reader. Its room comes back when the
    /// request ends, because the request holds copies of it until then.
    /// </summary>
    /// <param name="http">The request.</param>
    /// <param name="longest">The most bytes that the body may have.</param>
    /// <param name="stop">Cancelled when the client is gone.</param>
    public async ValueTask<(Receipt Receipt, ReadOnlySequence<byte> Body)> ReceiveAsync(
        HttpContext http, int longest, CancellationToken stop)
    {
        var reader = http.Request.BodyReader;
        Share? share = null;
        Timer? stall = null;
        try
        {
            while (true)
            {
                var read = await reader.ReadAsync(stop);
                var length = read.Buffer.Length;
                var needsRoom = length > (read.IsCompleted ? Short : Block);
                var receipt = Receipt.Whole;
                if (length > longest)
                {
                    receipt = Receipt.TooLong;
                }
                else if (needsRoom && !(share ??= Share.Of(PartOf(http), http)).TryGrowTo(length))
                {
                    receipt = Receipt.NoRoom;
                }
                else if (read.IsCompleted)
                {
                    MemoryReturn.WhenNearLimit(length);
                    return (Receipt.Whole, read.Buffer);
                }
                else if (read.IsCanceled && stall is not null)
                {
                    receipt = Receipt.Stalled;
                }

                if (receipt != Receipt.Whole)
                {
                    reader.AdvanceTo(read.Buffer.End);
                    return (receipt, default);
                }

                reader.AdvanceTo(read.Buffer.Start, read.Buffer.End);
                if (needsRoom)
                {
                    stall ??= new Timer(static state => ((PipeReader)state!).CancelPendingRead(), reader,
                        Timeout.Infinite, Timeout.Infinite);
                    stall.Change(longestStall, Timeout.InfiniteTimeSpan);
                }
            }
        }
        finally
        {
            // The timer must not cancel a read of the connection's next request.
            await (stall?.DisposeAsync() ?? default);
        }
    }

    private bool TryTake(long bytes, bool isShort)
    {
        if (Interlocked.Add(ref _taken, bytes) <= (isShort ? most : most - (most / 4))
            && whole?.TryTake(bytes, isShort) != false)
        {
            return true;
        }

        Interlocked.Add(ref _taken, -bytes);
        return false;
    }

    /// <summary>The room that one request has.</summary>
    private sealed class Share(BodyRoom room) : IDisposable
    {
        private long _bytes;

        public static Share Of(BodyRoom room, HttpContext http)
        {
            var share = new Share(room);
            http.Response.RegisterForDispose(share);
            return share;
        }

        public bool TryGrowTo(long length)
        {
            var more = StreamOverhead + length - _bytes;
            if (!room.TryTake(more, isShort: length <= Short))
            {
                // At once, so that of many bodies that arrive together some get through.
                Dispose();
                return false;
            }

            _bytes += more;
            return true;
        }

        public void Dispose()
        {
            room.Return(_bytes);
            _bytes = 0;
        }
    }
}
