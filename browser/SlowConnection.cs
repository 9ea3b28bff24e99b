namespace RaftCluster.Browser;

/// <summary>A slow connection between the browser and its node.</summary>
internal static class SlowConnection
{
    /// <summary>Delays every response from now on, so that a page is drawn before its data arrives.</summary>
    public static async Task DelayAsync(IPage page)
    {
        var session = await page.Context.NewCDPSessionAsync(page);
        await session.SendAsync("Network.enable");
        await session.SendAsync(
            "Network.emulateNetworkConditions",
            new()
            {
                ["offline"] = false,
                ["latency"] = 100,
                ["downloadThroughput"] = -1,
                ["uploadThroughput"] = -1,
            }
        );
    }

    /// <summary>Runs <paramref name="save"/>, and holds its write back until the user has typed on.</summary>
    public static async Task TypeDuringAsync(IPage page, Func<Task> save, Func<Task> type)
    {
        var sent = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var typed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await page.RouteAsync(
            "**/v1/**",
            async route =>
            {
                if (route.Request.Method is "PUT" or "POST" && sent.TrySetResult())
                {
                    await typed.Task;
                }

                await route.FallbackAsync();
            }
        );
        try
        {
            await save();
            await sent.Task.WaitAsync(TimeSpan.FromMinutes(1), Stage.Cancellation);
            await type();
        }
        finally
        {
            typed.SetResult();
        }
    }
}
