using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftCluster.Client;

namespace RaftCluster.Tests.Client;

public sealed class TelemetryTests
{
    private const string Written = """{"revision":7,"version":1}""";

    [Fact]
    public async Task Retries_and_a_new_leader_are_logged_and_counted()
    {
        var (log, measured) = (new Log(), new List<string>());
        await using var services = new ServiceCollection().AddMetrics().BuildServiceProvider();
        var meters = services.GetRequiredService<IMeterFactory>();
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Scope == meters)
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>((instrument, _, _, _) => measured.Add(instrument.Name));
        listener.SetMeasurementEventCallback<double>(
            (_, _, tags, _) => measured.Add(string.Join(' ', tags[..3].ToArray().Select(tag => tag.Value)))
        );
        listener.Start();
        using var script = new Script()
            .Json(201, Written, ("Raft-Leader", "n1"), ("Raft-Term", "1"))
            .Refuse()
            .Json(201, Written, ("Raft-Leader", "n2"), ("Raft-Term", "2"))
            .Json(201, Written, ("Raft-Leader", "n1"), ("Raft-Term", "1"));
        using var client = new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = [Script.N1, Script.N2],
                Handler = script,
                Time = new VirtualTime(),
                FollowLeader = false,
                LoggerFactory = log,
                MeterFactory = meters,
            }
        );

        for (var i = 0; i < 3; i++)
        {
            await client
                .Table("users")
                .PutAsync("secret", default, cancellation: TestContext.Current.CancellationToken);
        }

        Assert.Equal(
            [
                "rows.put failed at n1:8001 (Connection refused); trying again in 0 ms",
                "The leader changed from n1 to n2 in term 2",
            ],
            log.Lines
        );
        const string Call = "raftcluster rows.put users";
        Assert.Equal([Call, "raftcluster.client.retries", "raftcluster.client.leader_changes", Call, Call], measured);
    }

    internal sealed class Log : ILoggerFactory, ILogger
    {
        internal List<string> Lines { get; } = [];

        public ILogger CreateLogger(string categoryName) => this;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        void ILogger.Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        ) => Lines.Add(formatter(state, exception));

        public void Dispose() => Lines.Clear();
    }
}
