package io.quorate;

import io.grpc.Server;
import io.grpc.Status;
import io.grpc.StatusException;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import io.quorate.v1.GetValueRequest;
import io.quorate.v1.GetValueResponse;
import io.quorate.v1.PutValueRequest;
import io.quorate.v1.PutValueResponse;
import io.quorate.v1.ValueServiceGrpc;
import io.quorate.v1.WatchValuesRequest;
import io.quorate.v1.WatchValuesResponse;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;

/** An agent whose calls for values the test answers one by one, with a client of it. */
final class MockValues extends ValueServiceGrpc.ValueServiceImplBase implements AutoCloseable {
    record Call<Q, R>(Q request, StreamObserver<R> answers) {}

    final BlockingQueue<Call<PutValueRequest, PutValueResponse>> puts = new LinkedBlockingQueue<>();
    final BlockingQueue<StreamObserver<GetValueResponse>> gets = new LinkedBlockingQueue<>();
    final BlockingQueue<StreamObserver<WatchValuesResponse>> watches = new LinkedBlockingQueue<>();
    final Server server;
    final Client client;

    MockValues() {
        try {
            server = NettyServerBuilder.forAddress(new InetSocketAddress("127.0.0.1", 0))
                    .addService(this)
                    .build()
                    .start();
        } catch (IOException failed) {
            throw new UncheckedIOException(failed);
        }
        client = new Client(ClientOptions.builder("127.0.0.1:" + server.getPort())
                .callTimeout(Duration.ofSeconds(50))
                .connectTimeout(Duration.ofSeconds(50))
                .rounds(2)
                .build());
    }

    static StatusException refusal(Status.Code code, String reason) {
        Status status = code.toStatus().withDescription("refused; nothing was changed");
        return status.asException(MockAgent.refusal(reason).getTrailers());
    }

    static StatusException cut() {
        return Status.UNAVAILABLE.asException();
    }

    @Override
    public void putValue(PutValueRequest request, StreamObserver<PutValueResponse> answers) {
        puts.add(new Call<>(request, answers));
    }

    @Override
    public void getValue(GetValueRequest request, StreamObserver<GetValueResponse> answers) {
        gets.add(answers);
    }

    @Override
    public void watchValues(WatchValuesRequest request, StreamObserver<WatchValuesResponse> answers) {
        watches.add(answers);
    }

    @Override
    public void close() {
        client.close();
        server.shutdownNow();
    }
}
