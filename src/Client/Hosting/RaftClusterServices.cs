using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftCluster.Client;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Extension methods that register RaftCluster clients and their health checks.</summary>
public static partial class RaftClusterServices
{
    /// <summary>
    /// Registers <see cref="RaftClusterClient"/> as a singleton. Its settings are validated when the host starts.
    /// </summary>
    /// <remarks>
    /// If no code names an endpoint, the settings come from the configuration: <see cref="RaftClusterSettings.Read"/>.
    /// </remarks>
    /// <param name="services">The services.</param>
    /// <param name="configure">
    /// Configures the settings. Pass null to configure them through the returned builder, for example with
    /// <c>BindConfiguration</c>.
    /// </param>
    /// <returns>The settings' builder.</returns>
    /// <example>
    /// <code>
    /// services.AddRaftCluster(settings => settings.Endpoints.Add("http://10.0.0.1:8001"));
    /// services.AddRaftCluster("billing", settings => settings.Endpoints.Add("http://10.1.0.1:8001"));
    /// services.AddHealthChecks().AddRaftCluster().AddRaftCluster(client: "billing");
    /// </code>
    /// </example>
    public static OptionsBuilder<RaftClusterSettings> AddRaftCluster(
        this IServiceCollection services,
        Action<RaftClusterSettings>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(services);
        services.TryAddSingleton(provider => CreateClient(provider, Options.Options.DefaultName));
        return AddSettings(services, Options.Options.DefaultName, configure);
    }

    /// <summary>Registers a client for another cluster, as a keyed service with the given name.</summary>
    /// <remarks>If no code names an endpoint, the settings come from the connection string of this name.</remarks>
    /// <param name="services">The services.</param>
    /// <param name="name">The client's name: the service's key, and the name of its settings.</param>
    /// <param name="configure">
    /// Configures the settings. Pass null to configure them through the returned builder, for example with
    /// <c>BindConfiguration</c>.
    /// </param>
    /// <returns>The settings' builder.</returns>
    public static OptionsBuilder<RaftClusterSettings> AddRaftCluster(
        this IServiceCollection services,
        string name,
        Action<RaftClusterSettings>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(name);
        services.TryAddKeyedSingleton(name, (provider, key) => CreateClient(provider, (string)key!));
        return AddSettings(services, name, configure);
    }

    /// <summary>Adds the client with the configuration's settings, unless there is one already.</summary>
    /// <param name="services">The services.</param>
    public static IServiceCollection TryAddRaftCluster(this IServiceCollection services)
    {
        ArgumentNullException.ThrowIfNull(services);
        if (!services.Any(service => !service.IsKeyedService && service.ServiceType == typeof(RaftClusterClient)))
        {
            _ = services.AddRaftCluster();
        }

        return services;
    }

    /// <summary>
    /// Adds a health check for a client. It reports healthy if a linearizable read succeeds, which requires a leader
    /// with a majority, and degraded if only a node's local replica can be read.
    /// </summary>
    /// <param name="builder">The checks.</param>
    /// <param name="name">The check's name; null for <c>raftcluster</c>, or <c>raftcluster-CLIENT</c>.</param>
    /// <param name="client">The client's name; null for the default client.</param>
    /// <param name="failureStatus">The status to report when nothing can be read; null for unhealthy.</param>
    /// <param name="tags">The check's tags.</param>
    /// <param name="timeout">How long it may take; null for a second, as Kubernetes waits for a probe.</param>
    public static IHealthChecksBuilder AddRaftCluster(
        this IHealthChecksBuilder builder,
        string? name = null,
        string? client = null,
        HealthStatus? failureStatus = null,
        IEnumerable<string>? tags = null,
        TimeSpan? timeout = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Add(
            new HealthCheckRegistration(
                name ?? (client is null ? "raftcluster" : $"raftcluster-{client}"),
                provider => new RaftClusterHealthCheck(
                    client is null
                        ? provider.GetRequiredService<RaftClusterClient>()
                        : provider.GetRequiredKeyedService<RaftClusterClient>(client)
                ),
                failureStatus,
                tags,
                timeout
            )
        );
    }

    private static RaftClusterClient CreateClient(IServiceProvider provider, string name)
    {
        var monitor = provider.GetRequiredService<IOptionsMonitor<RaftClusterSettings>>();
        var settings = monitor.Get(name);
        if (provider.GetService<ILoggerFactory>()?.CreateLogger<RaftClusterClient>() is { } log)
        {
            foreach (var warning in SettingsTimes.Warnings(settings).Concat(SettingsEndpoints.Warnings(settings)))
            {
                LogDoubtful(log, warning);
            }
        }

        // The monitor has validated the settings already.
        var options = settings.ToUncheckedOptions() with
        {
            LoggerFactory = provider.GetService<ILoggerFactory>(),
            MeterFactory = provider.GetService<IMeterFactory>(),
        };
        // Unless the token has a source of its own, read it from the current settings each time, so that a changed
        // token takes effect without a restart.
        return new RaftClusterClient(
            options is { TokenProvider: null, TokenFile: null }
                ? options with
                {
                    TokenProvider = _ => ValueTask.FromResult(CurrentToken()),
                }
                : options
        );

        string? CurrentToken()
        {
            try
            {
                return monitor.Get(name).Token;
            }
            catch (OptionsValidationException)
            {
                // The configuration is invalid, perhaps in the middle of an edit. Use the initial token until it is
                // valid again.
                return settings.Token;
            }
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "{Setting}")]
    private static partial void LogDoubtful(ILogger log, string setting);

    private static OptionsBuilder<RaftClusterSettings> AddSettings(
        IServiceCollection services,
        string name,
        Action<RaftClusterSettings>? configure
    )
    {
        services.TryAddEnumerable(
            ServiceDescriptor.Singleton<IValidateOptions<RaftClusterSettings>, SettingsValidation>()
        );
        ConfiguredSettings.AddTo(services, name);
        var builder = services.AddOptions<RaftClusterSettings>(name).ValidateOnStart();
        return configure is null ? builder : builder.Configure(configure);
    }
}
