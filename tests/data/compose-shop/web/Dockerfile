FROM busybox:1
COPY page /www/cgi-bin/index.cgi
COPY version /version
CMD ["sh", "-c", "trap exit TERM; httpd -f -p 8000 -h /www & wait"]
