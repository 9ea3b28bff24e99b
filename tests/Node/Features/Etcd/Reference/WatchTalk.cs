using System.Threading.Channels;
using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;

namespace RaftCluster.Tests.Node.Features.Etcd.Reference;

/// <summary>A run's stream of watches with one server.</summary>
internal sealed class WatchTalk : IAsyncDisposable
{
    /// <summary>A watch that is always there: with none at all, etcd does not say how far they are.</summary>
    private const long Anchor = 1000;

    private static readonly TimeSpan _bound = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(20);

    private readonly string _name;
    private readonly EtcdTestStream _stream;
    private readonly Numbers _numbers;
    private readonly Channel<WatchResponse> _answers = Channel.CreateUnbounded<WatchResponse>();
    private readonly SortedDictionary<long, List<string>> _said = [];
    private readonly HashSet<long> _live = [];

    private long _told;

    private WatchTalk(string name, EtcdTestStream stream, Numbers numbers)
    {
        (_name, _stream, _numbers) = (name, stream, numbers);
        _ = ReadAsync();
    }

    public static async Task<WatchTalk> OpenAsync(string name, EtcdTestStream stream, Numbers numbers)
    {
        var talk = new WatchTalk(name, stream, numbers);
        await talk.SendAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("anchor"), WatchId = Anchor },
            }
        );
        return talk;
    }

    /// <summary>Sends a request, and waits until the server has taken it.</summary>
    public async Task SendAsync(WatchRequest request)
    {
        if (request.CancelRequest is { } cancel)
        {
            await CatchUpAsync();
            if (!_live.Contains(cancel.WatchId))
            {
                // Nobody answers that.
                await _stream.SendAsync(request);
                return;
            }
        }
        else if (request.CreateRequest.StartRevision > _numbers.Count)
        {
            // Revisions to come are counted differently: this is the next one on every server.
            request = request.Clone();
            request.CreateRequest.StartRevision = _numbers.Count + 1;
        }

        await _stream.SendAsync(_numbers.ToServer(request));
        await ReadUntilAsync(answer =>
            request.CancelRequest is null
                ? answer.Created
                : answer.Canceled && answer.WatchId == request.CancelRequest.WatchId
        );
    }

    /// <summary>All that each watch was told so far, in order.</summary>
    public async Task<string> ReadAllAsync()
    {
        await CatchUpAsync();
        return string.Join(
            '\n',
            _said.Select(static watch => $"watch {watch.Key}: {string.Join("\n  ", watch.Value)}")
        );
    }

    public async ValueTask DisposeAsync() => await _stream.DisposeAsync();

    /// <summary>Waits until every event was sent.</summary>
    private async Task CatchUpAsync()
    {
        var isThere = false;
        for (var tries = 0; !isThere && tries < _bound / _pause; tries++)
        {
            // etcd does not answer while a watch is behind.
            await _stream.SendAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
            using var expiry = new CancellationTokenSource(_pause);
            try
            {
                await ReadUntilAsync(
                    answer => answer.WatchId == -1 && !answer.Created && answer.Header.Revision >= _numbers.Last,
                    expiry.Token
                );
                isThere = true;
            }
            catch (OperationCanceledException)
            {
                // Not yet.
            }
        }

        if (!isThere)
        {
            throw new TimeoutException(
                $"{_name} did not tell that its watches have come to revision {_numbers.Last}, only to {_told}"
            );
        }
    }

    private async Task ReadUntilAsync(Func<WatchResponse, bool> isLast, CancellationToken stop = default)
    {
        using var bound = CancellationTokenSource.CreateLinkedTokenSource(stop);
        bound.CancelAfter(_bound);
        WatchResponse answer;
        do
        {
            answer = await _answers.Reader.ReadAsync(bound.Token);
            Note(answer);
        } while (!isLast(answer));
    }

    /// <summary>
    /// Notes what an answer says. How many events come in one is up to the server, and so is when it tells its
    /// progress.
    /// </summary>
    private void Note(WatchResponse answer)
    {
        _told = answer.Header.Revision;
        var said = _numbers.FromServer(answer);
        if (!said.Created && !said.Canceled && said.Events.Count == 0)
        {
            return;
        }

        if (!_said.TryGetValue(said.WatchId, out var lines))
        {
            _said.Add(said.WatchId, lines = []);
        }

        lines.AddRange(said.Events.Select(JsonFormatter.ToDiagnosticString));
        if (said.Created || said.Canceled)
        {
            said.Events.Clear();
            lines.Add(JsonFormatter.ToDiagnosticString(said));
        }

        _ = said.Canceled ? _live.Remove(said.WatchId) : _live.Add(said.WatchId);
    }

    private async Task ReadAsync()
    {
        try
        {
            while (true)
            {
                await _answers.Writer.WriteAsync(await _stream.ReadAsync<WatchResponse>());
            }
        }
        catch (Exception end)
        {
            _answers.Writer.Complete(end);
        }
    }
}
