using RaftCluster.Node.Backups;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Routing;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Leaderless;

/// <summary>
/// What a node does for tables without a leader: it keeps a copy, answers the other copies, and serves requests. It opens no folder and
/// starts no thread before there is such a table.
/// </summary>
internal sealed class LeaderlessNode : ICopyDuties, IAsyncDisposable
{
    /// <summary>The most bytes of records in one answer: the rest is asked for again.</summary>
    private const long MostPerAnswer = 16 << 20;

    private readonly ICopyHolders _holders;
    private readonly IStateMachine _store;
    private readonly string _data;
    private readonly OwnCopy _own;
    private readonly Quorums _quorums;
    private readonly HandOff _handOff;
    private readonly CopyKeeper _keeper;

    /// <summary>Makes one.</summary>
    /// <param name="data">The data folder.</param>
    /// <param name="holders">Who holds the copies.</param>
    /// <param name="store">The rows that define the tables.</param>
    /// <param name="time">The clock.</param>
    /// <param name="logger">Where it logs.</param>
    public LeaderlessNode(string data, ICopyHolders holders, IStateMachine store, TimeProvider time, ILogger logger)
    {
        (_holders, _store, _data) = (holders, store, data);
        _own = new OwnCopy(data, holders, store, time, logger);
        Tables = new TableRouter(store);
        _quorums = new Quorums(holders, _own, (node, place) => _handOff!.Miss(node, place), time);
        _handOff = new HandOff(_quorums, _own, Measures, time);
        _keeper = new CopyKeeper(_own, _quorums, Tables, Measures, time, logger);
        Rows = new LeaderlessRows(_quorums, _own, Measures, new CopyClock(time));
        Pages = new RowPages(_quorums, _own, Rows);
        Survey = new CopySurvey(_quorums, _own, Rows);
        holders.CopyDuties = this;
        store.DefinitionsChanged = Look;
        Look();
    }

    /// <summary>Which tables have no leader.</summary>
    public TableRouter Tables { get; }

    /// <summary>Their rows.</summary>
    public LeaderlessRows Rows { get; }

    /// <summary>Lists of their rows.</summary>
    public RowPages Pages { get; }

    /// <summary>What each node has of them.</summary>
    public CopySurvey Survey { get; }

    /// <summary>What it counts.</summary>
    public CopyMeasures Measures { get; } = new();

    /// <summary>How many tables its own copy has that lack rows which it acknowledged.</summary>
    public int Incomplete => _own.Current?.Tables.States.Values.Count(isComplete => !isComplete) ?? 0;

    /// <summary>How many rows of its own copy have several versions.</summary>
    public int OpenConflicts => _own.Current?.Several.Count ?? 0;

    /// <summary>How often a row came to have several versions, in tables with a rule.</summary>
    public long FoundConflicts(ConflictRule rule) => _own.Current is { } copy
        ? Tables.Leaderless.Where(table => table.Definition.Conflicts == rule).Sum(table => copy.Several.FoundIn(table.Created))
        : 0;

    /// <summary>How many rows wait for a node that did not answer, by its name.</summary>
    public IReadOnlyDictionary<string, int> Waiting => _handOff.Hints.Waiting;

    /// <inheritdoc/>
    public async ValueTask<byte[]> AnswerAsync(PeerChannel channel, ReadOnlyMemory<byte> body, CancellationToken token)
    {
        var (configuration, requests) = CopyFrames.ReadAsk(body);
        var answers = new CopyAnswer[requests.Length];
        var writes = new List<CopyWrite>();
        var told = 0L;
        for (var at = 0; at < requests.Length; at++)
        {
            answers[at] = await AnswerAsync(configuration, requests[at], told).ConfigureAwait(false);
            told += answers[at].Record.Length;
            if (answers[at].Reply == CopyReply.Kept)
            {
                var record = requests[at].Record;
                writes.Add(new CopyWrite(requests[at].Place, kept => CopyRecord.Merge(kept, record)));
            }
        }

        if (writes.Count > 0)
        {
            await _own.Open().WriteAsync(writes).ConfigureAwait(false);
        }

        return CopyFrames.Answer(answers);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _store.DefinitionsChanged = null;
        _holders.CopyDuties = null;
        await _keeper.DisposeAsync();
        await _handOff.DisposeAsync();
        await _own.DisposeAsync();
    }

    /// <summary>
    /// Whether a voter may leave: a majority of the others must have every write that was acknowledged before the members changed last, or one
    /// more change could take its last copies away.
    /// </summary>
    /// <param name="node">The voter.</param>
    public async Task<bool> MayLeaveAsync(string node)
    {
        var all = _holders.Holders;
        if (Tables.Leaderless.Count == 0 || !all.Nodes.Contains(node))
        {
            return true;
        }

        var others = all.Nodes.Remove(node);
        var asked = new CopyRequest(CopyQuestion.Settled, CopyKey.Of(0, []), 0, default);
        var settled = await Task.WhenAll(others.Select(async other => other == (all.Own < 0 ? null : all.Nodes[all.Own])
            ? _keeper.IsSettled
            : await _quorums.AskAsync(other, PeerChannel.CopyComparisons, asked).ConfigureAwait(false) is { IsDone: true })).ConfigureAwait(false);
        return settled.Count(isSettled => isSettled) > others.Length / 2;
    }

    /// <summary>Gathers all rows of tables without a leader into a file, for a backup: first this copy gets what it lacks of the others'.</summary>
    /// <returns>Null when there are no such tables.</returns>
    public async Task<CopiesFile?> GatherAsync(CancellationToken stop)
    {
        if (Tables.Leaderless.Count == 0)
        {
            return null;
        }

        foreach (var table in Tables.Leaderless)
        {
            _ = await Survey.CompareAsync(table, stop).ConfigureAwait(false);
        }

        var path = Path.Combine(_data, $"{LocalCopy.FolderName}.backup-{Guid.NewGuid():n}");
        try
        {
            await using var file = new FileStream(path, FileMode.CreateNew, FileAccess.Write, FileShare.Read, 128 << 10);
            await CopyDump.WriteAsync(file, _own.Open(), Tables.Leaderless.Select(table => table.Created), stop).ConfigureAwait(false);
            return new CopiesFile(path, file.Length);
        }
        catch
        {
            File.Delete(path);
            throw;
        }
    }

    private void Look()
    {
        if (Tables.Leaderless.Count > 0 || _own.IsThere)
        {
            _keeper.Wake();
        }
    }

    /// <summary>Answers a request; a write is only let in.</summary>
    private async ValueTask<CopyAnswer> AnswerAsync(long configuration, CopyRequest request, long told)
    {
        var table = CopyKey.TableOf(request.Place);
        if (configuration < _holders.Holders.Configuration)
        {
            return CopyAnswer.Refuse(CopyRefusal.OldConfiguration);
        }

        if (request.Question == CopyQuestion.Settled)
        {
            return _keeper.IsSettled ? new CopyAnswer(CopyReply.Same, default) : CopyAnswer.Refuse(CopyRefusal.Incomplete);
        }

        if (Tables.IsGone(table))
        {
            return CopyAnswer.Refuse(CopyRefusal.TableGone);
        }

        if (request.Question == CopyQuestion.Write)
        {
            await _own.OpenAsync(table).ConfigureAwait(false);
            return CopyAnswer.Kept;
        }

        if (request.Question == CopyQuestion.State)
        {
            return CopyAnswer.Tell(CopyState.Of(await _own.OpenAsync(table).ConfigureAwait(false), table).Encode());
        }

        return await _own.OpenCompleteAsync(table).ConfigureAwait(false) is not { } copy ? CopyAnswer.Refuse(CopyRefusal.Incomplete)
            : request.Question == CopyQuestion.Read ? Read(copy, request, told)
            : request.Question == CopyQuestion.Compare ? Comparison.Answer(copy, request)
            : throw new InvalidDataException($"no copy is asked question {request.Question}");
    }

    private static CopyAnswer Read(LocalCopy copy, in CopyRequest request, long told)
    {
        var record = copy.Find(request.Place);
        return CopyRecord.HashOf(record.Span) == request.Known ? new CopyAnswer(CopyReply.Same, default)
            : told > 0 && told + record.Length > MostPerAnswer ? CopyAnswer.Refuse(CopyRefusal.TooMuch)
            : CopyAnswer.Tell(record);
    }
}
