using RaftCluster.Bench.Load;

namespace RaftCluster.Bench.Report;

/// <summary>The measurements of one round of one product.</summary>
/// <param name="Product">The product.</param>
/// <param name="Protocol">The protocol.</param>
/// <param name="Work">What each request did.</param>
/// <param name="Via">Which node got the requests.</param>
/// <param name="Clients">How many requests were in flight at any time.</param>
/// <param name="Repeat">Which repeat, from 1.</param>
/// <param name="OperationsPerSecond">Good responses a second.</param>
/// <param name="MedianMilliseconds">The median latency.</param>
/// <param name="P99Milliseconds">The 99th percentile of the latency.</param>
/// <param name="Errors">The number of wrong or missing responses.</param>
/// <param name="LastError">One of the errors.</param>
/// <param name="ServerMicrosecondsPerOperation">Processor time of the three servers together, for each good
/// response.</param>
/// <param name="GeneratorProcessors">How many processors the load generator kept busy.</param>
/// <param name="OtherProcessors">How many processors were kept busy by processes outside the benchmark.</param>
internal sealed record Measurement(
    string Product,
    string Protocol,
    string Work,
    string Via,
    int Clients,
    int Repeat,
    double OperationsPerSecond,
    double MedianMilliseconds,
    double P99Milliseconds,
    long Errors,
    string? LastError,
    double ServerMicrosecondsPerOperation,
    double GeneratorProcessors,
    double OtherProcessors
)
{
    /// <summary>The round trip that was added between any two nodes.</summary>
    public int RoundTripMilliseconds { get; init; }

    /// <summary>Makes it of a round's result and the processor time used meanwhile.</summary>
    public static Measurement Of(
        Servers.IServers servers,
        Work work,
        Via via,
        int clients,
        int repeat,
        RoundResult round,
        Processor used
    ) =>
        new(
            servers.Name,
            servers.Dialect.Name,
            work.Name(),
            via == Load.Via.Leader ? "leader" : "follower",
            clients,
            repeat,
            round.Operations / round.Seconds,
            round.Latency.Percentile(0.5) / 1e6,
            round.Latency.Percentile(0.99) / 1e6,
            round.Errors,
            round.LastError,
            round.Operations == 0 ? 0 : used.Servers * 1e6 / round.Operations,
            used.Generator / round.Seconds,
            used.Others / round.Seconds
        );
}
