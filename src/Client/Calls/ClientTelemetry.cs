using System.Diagnostics;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace RaftCluster.Client;

/// <summary>The client's logs and metrics. Neither contains keys or values.</summary>
internal sealed partial class ClientTelemetry
{
    private const string Tables = "/v1/tables/";

    private static readonly Meter _shared = new(CallTrace.SourceName);

    private static readonly InstrumentAdvice<double> _buckets = new()
    {
        HistogramBucketBoundaries = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10],
    };

    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly Histogram<double> _duration;
    private readonly Counter<long> _retries;
    private readonly Counter<long> _leaderChanges;
    private KnownLeader? _knownLeader;

    internal ClientTelemetry(RaftClusterOptions options)
    {
        _time = options.Time;
        _log = options.LoggerFactory?.CreateLogger(CallTrace.SourceName) ?? NullLogger.Instance;
        var meter = options.MeterFactory?.Create(CallTrace.SourceName) ?? _shared;
        _duration = meter.CreateHistogram(
            "db.client.operation.duration",
            "s",
            "How long calls take, with their retries.",
            tags: null,
            _buckets
        );
        _retries = meter.CreateCounter<long>("raftcluster.client.retries", "{retry}", "Attempts that were retried.");
        _leaderChanges = meter.CreateCounter<long>(
            "raftcluster.client.leader_changes",
            "{change}",
            "How often responses reported a change of leader."
        );
    }

    /// <summary>OpenTelemetry's database attributes of a call.</summary>
    internal static TagList Tags(Call call)
    {
        var tags = new TagList { { "db.system.name", "raftcluster" }, { "db.operation.name", NameOf(call) } };
        if (call.Target.StartsWith("/v1/kv", StringComparison.Ordinal))
        {
            tags.Add("db.collection.name", "kv");
        }
        else if (call.Target.StartsWith(Tables, StringComparison.Ordinal))
        {
            tags.Add("db.collection.name", call.Target[Tables.Length..].Split(['/', '?'], 2)[0]);
        }

        return tags;
    }

    /// <summary>An attempt's result as a label: the error code of its response, or else how far it got.</summary>
    internal static string ResultOf(Attempt attempt) =>
        attempt switch
        {
            Attempt.Responded { Problem.Code: { } code } => code,
            Attempt.Responded => "answered",
            Attempt.NotSent => "not-sent",
            _ => "lost",
        };

    /// <summary>Returns the start timestamp of a call; null if the duration metric has no listener.</summary>
    internal long? Start() => _duration.Enabled ? _time.GetTimestamp() : null;

    /// <summary>
    /// Records the duration of a call. <paramref name="started"/> is the result of <see cref="Start"/>.
    /// </summary>
    internal void Ended(Call call, long? started, Uri? endpoint, string? error)
    {
        if (started is not { } start)
        {
            return;
        }

        var tags = Tags(call);
        if (endpoint is not null)
        {
            tags.Add("server.address", endpoint.Host);
            tags.Add("server.port", endpoint.Port);
        }

        if (error is not null)
        {
            tags.Add("error.type", error);
        }

        _duration.Record(_time.GetElapsedTime(start).TotalSeconds, tags);
    }

    internal void RecordRetry(Call call, Uri endpoint, Attempt failed, TimeSpan pause)
    {
        var name = NameOf(call);
        var node = endpoint.Authority;
        var result = ResultOf(failed);
        var tags = Tags(call);
        tags.Add("error.type", result);
        _retries.Add(1, tags);
        var reason = failed switch
        {
            Attempt.NotSent notSent => notSent.Reason,
            Attempt.Lost lost => lost.Reason,
            _ => result,
        };
        var pauseMs = (long)pause.TotalMilliseconds;
        LogRetry(_log, name, node, reason, pauseMs);
    }

    /// <summary>
    /// Records the leader that a response named. A lagging node may name an earlier leader, so only a later term
    /// counts.
    /// </summary>
    internal void ObserveLeader(string? leader, long? term)
    {
        var known = Volatile.Read(ref _knownLeader);
        if (leader is null || term is not { } now || now <= known?.Term)
        {
            return;
        }

        if (Interlocked.CompareExchange(ref _knownLeader, new KnownLeader(leader, now), known) != known)
        {
            // A concurrent response has recorded a leader first.
            return;
        }

        if (known is not null && known.Leader != leader)
        {
            _leaderChanges.Add(1);
            LogLeaderChanged(_log, known.Leader, leader, now);
        }
    }

    internal void WarnOfAbsentTable(string table) => LogAbsentTable(_log, table);

    private static string NameOf(Call call) => call.Name.Length > 0 ? call.Name : "cluster";

    [LoggerMessage(
        2,
        LogLevel.Information,
        "{Operation} failed at {Node} ({Reason}); trying again in {PauseMs} ms",
        EventName = "Retry"
    )]
    private static partial void LogRetry(ILogger log, string operation, string node, string reason, long pauseMs);

    [LoggerMessage(
        3,
        LogLevel.Information,
        "The leader changed from {Previous} to {Leader} in term {Term}",
        EventName = "LeaderChanged"
    )]
    private static partial void LogLeaderChanged(ILogger log, string previous, string leader, long term);

    [LoggerMessage(
        20,
        LogLevel.Warning,
        "A feed waits for the table {Table}, which does not exist",
        EventName = "AbsentTable"
    )]
    private static partial void LogAbsentTable(ILogger log, string table);

    private sealed record KnownLeader(string Leader, long Term);
}
