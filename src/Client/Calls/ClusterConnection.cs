namespace RaftCluster.Client;

/// <summary>
/// The parts that a client shares with its views (<see cref="RaftClusterClient.As"/>). None of them may hold a user's
/// token, session or response.
/// </summary>
internal sealed class ClusterConnection
{
    internal ClusterConnection(RaftClusterOptions options, Transport transport)
    {
        Transport = transport;
        Monitor = new NodeMonitor(options, transport.Http, transport);
        Addresses = new AddressBook(options);
        Balancer = options.ReadFrom is { } from ? new ReadBalancer(from) : null;
        Survey = Balancer is null ? null : new ReadSurvey(options, Balancer);
        Selector = new EndpointSelector(options.Endpoints, options.FollowLeader, Monitor, Addresses, Balancer);
        Telemetry = new ClientTelemetry(options);
        RenewalTime = options.Time == TimeProvider.System ? new RenewalThreads() : options.Time;
    }

    internal Transport Transport { get; }

    internal NodeMonitor Monitor { get; }

    internal AddressBook Addresses { get; }

    internal EndpointSelector Selector { get; }

    /// <summary>Null without <see cref="RaftClusterOptions.ReadFrom"/>, as <see cref="Survey"/> is.</summary>
    internal ReadBalancer? Balancer { get; }

    internal ReadSurvey? Survey { get; }

    internal ClientTelemetry Telemetry { get; }

    internal TimeProvider RenewalTime { get; }
}
