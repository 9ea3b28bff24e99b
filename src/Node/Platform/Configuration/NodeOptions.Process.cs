namespace RaftCluster.Node.Platform.Configuration;

#pragma warning disable CS1591 // An option's help text documents its property.

/// <content>The options for timeouts, shutdown, logs and traces.</content>
public sealed partial record NodeOptions
{
    [TimeOption("wait", "0ms", "10m", "the timeout of a request that specifies none")]
    public TimeSpan Wait { get; init; } = TimeSpan.FromSeconds(5);

    [TimeOption("shutdown-delay", "0ms", "10m", "how long to keep serving after SIGTERM, while /readyz already fails")]
    public TimeSpan ShutdownDelay { get; init; }

    [SwitchOption("exit-with-parent", "stop when standard input ends, as it does when the parent process exits")]
    public bool ExitWithParent { get; init; }

    [ChoiceOption(
        "log-level",
        "LEVEL",
        "trace debug info=Information warning error none",
        "trace, debug, info, warning, error or none",
        Aliases = "warn=Warning information"
    )]
    public LogLevel LogLevel { get; init; } = LogLevel.Information;

    [ChoiceOption("log-format", "FORMAT", "line json", "line or json")]
    public LogFormat LogFormat { get; init; }

    [FileOption(
        "audit-log",
        "the file that records administrators' actions",
        Default = "audit.jsonl in the data directory"
    )]
    public string? AuditLog { get; init; }

    [SizeOption("audit-size", "64KiB", "1TiB", "the size at which that file is rotated; nine full files are retained")]
    public long AuditSize { get; init; } = DefaultAuditSize;

    [CustomOption(
        "otlp-endpoint",
        "URL",
        "send traces there by OpenTelemetry's protocol, such as http://127.0.0.1:4317",
        Default = $"{OtlpOptions.Variable}, or none"
    )]
    [CustomOption(
        "otlp-protocol",
        "PROTOCOL",
        "how they are sent: grpc, or http, which posts protobuf to /v1/traces below the URL",
        Default = "grpc"
    )]
    [CustomOption("trace-sample", "RATIO", "the share of untraced requests that start a trace: 0 to 1", Default = "1")]
    public OtlpOptions? Otlp { get; init; }
}
