using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Primitives;

namespace RaftCluster.Client;

/// <summary>
/// Reads a client's settings from the host's configuration, unless code has already set an endpoint. <c>client</c> is
/// the name under which the client is registered.
/// </summary>
internal sealed class ConfiguredSettings(string client, IConfiguration? configuration)
    : IPostConfigureOptions<RaftClusterSettings>,
        IOptionsChangeTokenSource<RaftClusterSettings>
{
    public string Name => client;

    internal static void AddTo(IServiceCollection services, string name) =>
        services
            .AddSingleton<IPostConfigureOptions<RaftClusterSettings>>(provider => Of(provider, name))
            .AddSingleton<IOptionsChangeTokenSource<RaftClusterSettings>>(provider => Of(provider, name));

    public void PostConfigure(string? name, RaftClusterSettings options)
    {
        if (name == client && options.Endpoints.Count == 0 && configuration is not null)
        {
            SettingsReader.Read(options, configuration, client);
        }
    }

    /// <summary>
    /// Makes the settings reload when the configuration changes. Without a configuration, the token never fires.
    /// </summary>
    public IChangeToken GetChangeToken() =>
        configuration?.GetReloadToken() ?? new CancellationChangeToken(CancellationToken.None);

    private static ConfiguredSettings Of(IServiceProvider provider, string name) =>
        new(name, provider.GetService<IConfiguration>());
}
